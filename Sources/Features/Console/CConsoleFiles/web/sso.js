// Single sign-on by OpenID Connect. The provider sends the browser back to this page, with its response in the query.
import * as api from "./api.js";

/** The name under which this tab remembers the view that the user has asked for. */
const VIEW_KEY = "martlet.viewBeforeLogin";
/** The query by which the console under another address hands a login over to this one. */
const BEGIN_QUERY = "?sso";

/** Resolves to the console's address that is registered at the provider, or to null without single sign-on. */
export async function registeredAddress() {
  const description = await api.get("/session/sso").catch(() => null);
  return description?.consoleUrl ?? null;
}

/** Leaves for the provider. A login has to begin where it ends, since its cookie and its view are kept there. */
export async function beginLogin(consoleUrl) {
  if (new URL(consoleUrl).origin === location.origin) location.assign(await prepareLogin());
  else location.assign(consoleUrl + BEGIN_QUERY + location.hash);
}

/** Does the step of a login that the address asks for, if any. Resolves to true if the browser is leaving the page. */
export async function continueLogin() {
  if (location.search === BEGIN_QUERY) {
    replaceAddress(location.hash);
    location.replace(await prepareLogin());
    return true;
  }
  const response = new URLSearchParams(location.search);
  if (response.has("code") || response.has("error")) await finishLogin(response);
  return false;
}

/** Resolves to the provider's page for a new login. */
async function prepareLogin() {
  const { authorizationUrl } = await api.post("/session/sso");
  sessionStorage.setItem(VIEW_KEY, location.hash);
  return authorizationUrl;
}

async function finishLogin(response) {
  // This also takes the code out of the history, so that a reload does not send it again.
  replaceAddress(sessionStorage.getItem(VIEW_KEY) ?? "");
  sessionStorage.removeItem(VIEW_KEY);
  if (response.has("error")) throw providerError(response.get("error"));
  await api.post("/session/sso/callback", {
    code: response.get("code"),
    state: response.get("state"),
    iss: response.get("iss"),
  });
}

/** Changes only the query and the fragment, so no view can lead to another site. */
function replaceAddress(view) {
  const url = new URL(location.href);
  url.search = "";
  url.hash = view;
  history.replaceState(null, "", url);
}

/** Anybody can make a link with an error, so the page shows no more of it than a standard code. */
function providerError(code) {
  const isStandard = /^(access_denied|server_error|temporarily_unavailable|unauthorized_client)$/.test(code)
    || /^(invalid_(request|scope)|unsupported_response_type|(login|consent|interaction)_required)$/.test(code);
  return new Error(`The identity provider has refused the login${isStandard ? ` (${code})` : ""}.`);
}
