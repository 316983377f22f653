import * as api from "./api.js";
import { h, patch, slot } from "./dom.js";
import { icon } from "./icons.js";
import { listenToKeys, openPalette } from "./keyboard.js";
import { clusterName, followLabel, setTitle } from "./label.js";
import { accessPage } from "./pages/access.js";
import { clientPage } from "./pages/client.js";
import { clientsPage } from "./pages/clients.js";
import { groupPage } from "./pages/group.js";
import { LIST_GROUPS, groupsPage } from "./pages/groups.js";
import { loginPage } from "./pages/login.js";
import { mirrorPage, mirrorsPage } from "./pages/mirrors.js";
import { overviewPage } from "./pages/overview.js";
import { schemaPage, schemasPage } from "./pages/schemas.js";
import { brokerPage } from "./pages/settings.js";
import { topicPage } from "./pages/topic.js";
import { CREATE_TOPIC } from "./pages/topic-changes.js";
import { topicsPage } from "./pages/topics.js";
import { transactionsPage } from "./pages/transactions.js";
import { either, followPermissions, offer } from "./permissions.js";
import { address, current } from "./router.js";
import { continueLogin } from "./sso.js";
import { followTheme, toggleTheme } from "./theme.js";
import { button, empty, failure, iconButton, pageHeader, right, toast } from "./widgets.js";

const SECTIONS = [
  { path: "", title: "Overview", list: overviewPage },
  { path: "topics", title: "Topics", list: topicsPage, detail: topicPage, needs: either(right("describe", "topic"), CREATE_TOPIC) },
  { path: "groups", title: "Groups", list: groupsPage, detail: groupPage, needs: LIST_GROUPS },
  { path: "schemas", title: "Schemas", list: schemasPage, detail: schemaPage, needs: right("read", "subject") },
  { path: "transactions", title: "Transactions", list: transactionsPage, needs: right("describe", "transactional-id") },
  { path: "mirrors", title: "Mirrors", list: mirrorsPage, detail: mirrorPage, needs: right("describe", "cluster") },
  { path: "clients", title: "Clients", list: clientsPage, detail: clientPage },
  { path: "access", title: "Access", list: accessPage },
];
const ROUTES = [...SECTIONS, { path: "brokers", title: "Brokers", detail: brokerPage }];

const showApp = slot(document.getElementById("app"));
const notFoundPage = () => [pageHeader("Not found"), empty("There is no such page", "Choose one from the menu.")];

async function start() {
  try {
    if (!JSON.rawJSON) throw new Error("The console needs at least Chrome 123, Firefox 135 or Safari 18.4.");
    Object.assign(api.session, await api.get("/session"));
    showApp(shell);
  } catch (error) {
    if (error.status === 401) showLogin();
    else showApp(() => h("main.login", h("h1", "Martlet"), failure(error, { retry: start })));
  }
}

function showLogin(options) {
  setTitle("Log in");
  showApp(() => loginPage(options));
  document.querySelector("input").focus();
}

function shell(signal) {
  const main = h("main.stack", { tabindex: -1 });
  const links = h("nav", { "aria-label": "Sections", onclick: () => setMenu(false) });
  const menuButton = iconButton("menu", "Menu", () => setMenu(menuButton.ariaExpanded !== "true"));
  const setMenu = isOpen => menuButton.ariaExpanded = String(isOpen);
  const showPage = slot(main, signal);

  function navigate() {
    const { section, name } = current();
    const route = ROUTES.find(({ path }) => path === section);
    const page = (name ? route?.detail : route?.list) ?? notFoundPage;
    setTitle(name, route?.title);
    patch(links, SECTIONS.map(({ path, title, needs }) => offer(needs,
      h("a", { href: address(path), "aria-current": path === section && "page" }, icon(title.toLowerCase()), title))));
    setMenu(false);
    showPage(pageSignal => page(pageSignal, name));
    main.focus({ preventScroll: true });
    scrollTo(0, 0);
  }

  addEventListener("hashchange", navigate, { signal });
  addEventListener("loginrequired", () => showLogin({ reason: "Your login has ended." }), { signal });
  followPermissions(signal);
  listenToKeys(signal, SECTIONS);
  navigate();
  return h("div.shell",
    h("header.sidebar",
      button("Skip to content", () => main.focus(), "skip"),
      h("div.brand", h("img", { src: "console/logo.svg", alt: "" }), h("strong", "Martlet"), clusterName(), menuButton),
      button([icon("search"), "Go to", h("kbd", "Ctrl K")], () => openPalette(SECTIONS), "go-to"), links, account()),
    main);
}

function account() {
  const { anonymous, secured, principal, broker, version } = api.session;
  const logOut = () => api.remove("/session").then(() => location.reload(), error => toast(error.message));
  return h("div.account",
    !anonymous && h("div", h("span", principal.replace(/^User:/, "")), button("Log out", logOut, "small")),
    anonymous && secured && h("div", h("span", "Anonymous"), button("Log in", () => showLogin({ cancel: start }), "small")),
    h("div", h("small", `Broker ${broker} · ${version}`), iconButton("theme", "Switch theme", toggleTheme)));
}

followTheme();
followLabel();
continueLogin().then(isLeaving => isLeaving || start(), providerError => showLogin({ providerError }));
