import * as api from "../api.js";
import { h, slot } from "../dom.js";
import * as format from "../format.js";
import { field, form, input, row, select, submitButton } from "../forms.js";
import { offer } from "../permissions.js";
import { ONCE, Poll } from "../poll.js";
import { address, param, remember } from "../router.js";
import { actions, column, serverList, sortable, table } from "../table.js";
import { button, empty, notice, pageHeader, part, right, section, stateBadge, tabs } from "../widgets.js";
import { OPERATIONS, RESOURCE_TYPES, addRule, deleteUser, principalOf, removeRule, setPassword } from "./access-changes.js";

const NEEDS = right("describe", "cluster");
const changeButton = (label, onclick, kind) => offer(right("alter", "cluster"), button(label, onclick, kind));

const USERS = [
  sortable(column("User", "user", user => h("a.name", { href: address("access", null, { tab: "rules", filter: user }) }, user))),
  column("Mechanisms", "mechanisms", names => names.join(", ")),
  actions(({ user }) => [
    changeButton("Change password", () => setPassword(user), "small"), changeButton("Delete", () => deleteUser(user), "small"),
  ]),
];

const RULES = [
  sortable(column("Principal", "principal", principal => h("span.name", principal))),
  column("Permission", "permission", stateBadge),
  column("Operation", "operation"),
  sortable(column("Resource", "type")),
  sortable(column("Pattern", "pattern", pattern => h("code", pattern))),
  column("Host", "host", host => !host || host === "*" ? "Any" : host),
];

export const accessPage = signal => [
  pageHeader("Access"),
  tabs(signal, { Users: offer(NEEDS, userList), Rules: offer(NEEDS, ruleList), Check: accessCheck }),
];

function userList(signal) {
  return serverList(signal, {
    route: "/users", label: "users", columns: USERS, needs: NEEDS, tools: changeButton("Add user", () => setPassword(), "primary"),
    whenEmpty: () => empty("No users", "Add one here. The same password serves Kafka clients, the registry and this console."),
  });
}

function ruleList(signal) {
  return serverList(signal, {
    route: "/acls", label: "rules", needs: NEEDS, key: JSON.stringify, tools: changeButton("Add rule", () => addRule(), "primary"),
    columns: [...RULES, actions(rule => changeButton("Remove", () => removeRule(rule), "small"))],
    whenEmpty: () => empty("No rules", "Add a rule (an ACL) to let a user read or write topics."),
    unavailable: notSecured,
  });
}

function notSecured() {
  return empty("Everybody may do everything", "This broker has no authorizer. One command prepares a secured one.",
    "martlet secure --data ./secured");
}

function accessCheck(signal) {
  const result = h("div.stack", { "aria-live": "polite" });
  const show = slot(result, signal);
  const text = (label, name, placeholder) => field(label, input(name, { value: param(name), placeholder }));
  const aboutOthers = content => offer([NEEDS, right("describe-configs", "cluster")], content);

  function check(values) {
    remember(values);
    const query = {
      principal: principalOf(param("principal")), operation: param("operation"), type: param("type"), name: param("name"),
      host: param("host"), memberOf: param("memberOf").split(",").map(group => group.trim()),
    };
    show(shown => part(shown, new Poll(shown, request => api.get("/acls/explain", query, request), ONCE), ruling, NEEDS));
  }

  if (param("operation")) check();
  else show(() => empty("Why is this refused?", "Describe what somebody tries to do, and see which rule decides."));
  return [
    form(check, row(
      aboutOthers(text("Principal", "principal", api.session.principal)),
      field("Operation", select("operation", OPERATIONS, param("operation"))),
      field("Resource", select("type", RESOURCE_TYPES, param("type"))),
      text("Name", "name"), aboutOthers(text("Host", "host", "Optional")),
      aboutOthers(text("Member of", "memberOf", "Optional")), submitButton("Check"))),
    result,
  ];
}

function ruling({ allowed, reason, rule, missing, enforced }) {
  const add = actions(() => changeButton("Add rule", () => addRule(missing), "small"));
  return [
    notice(allowed ? "good" : "bad", h("strong", allowed ? "Allowed" : "Refused"), h("p", format.capitalized(reason))),
    !enforced && notice("info", "This broker does not enforce rules."),
    rule && section("The rule that decides", table("deciding rule", RULES, [rule])),
    missing && section("The rule that would allow it", table("missing rule", [...RULES, add], [missing])),
  ];
}
