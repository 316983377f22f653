import * as api from "../api.js";
import * as commands from "../commands.js";
import { changeDialog } from "../dialogs.js";
import { field, input, row, select, when } from "../forms.js";
import { right } from "../widgets.js";

export const OPERATIONS = [
  "read", "write", "create", "delete", "alter", "describe", "describe-configs", "alter-configs", "cluster-action",
  "idempotent-write", "create-tokens", "describe-tokens", "two-phase-commit", "all",
];
export const RESOURCE_TYPES = ["topic", "group", "transactional-id", "subject", "cluster"];

export const principalOf = name => !name || /^(User|Group):/.test(name) ? name : `User:${name}`;
const needs = () => right("alter", "cluster");
const isCaller = user => api.session.principal === `User:${user}`;

/** Adds a user if none is given. */
export function setPassword(existing) {
  changeDialog({
    title: existing ? `Change the password of ${existing}` : "Add user", verb: "Save", needs,
    text: existing && `The old password stops working.${isCaller(existing) ? " You will have to log in again." : ""}`,
    fields: [
      !existing && field("Name", input("user", { required: true }), "If this user exists, the password is replaced."),
      field("Password", input("password", { required: true, type: "password", autocomplete: "new-password" })),
    ],
    read: values => ({ user: existing, ...values }),
    command: ({ user }) => commands.martlet("user create", [user || "NAME"]),
    run: ({ user, password }) => api.put(api.path`/users/${user}`, { password }).then(() => `Saved ${user}.`),
  });
}

export function deleteUser(user) {
  changeDialog({
    title: `Delete ${user}`, verb: "Delete user", isDestructive: true, needs,
    text: isCaller(user)
      ? "You are logged in as this user. If there is no other administrator, nobody can add a user afterwards."
      : "The user can no longer log in. The grants for this name are removed, also for its certificates and tokens.",
    command: () => commands.martlet("user delete", [user]),
    run: () => api.remove(api.path`/users/${user}`).then(() => `Deleted ${user}.`),
  });
}

export function addRule(draft = {}) {
  const type = select("type", RESOURCE_TYPES, draft.type);
  changeDialog({
    title: "Add rule", verb: "Add", needs,
    fields: [
      field("Principal", input("principal", { required: true, value: draft.principal }), "A user, Group:NAME, or * for everybody."),
      row(
        field("Permission", select("permission", ["allow", "deny"])),
        field("Operation", select("operation", OPERATIONS, draft.operation)),
        field("Resource", type)),
      when(type, RESOURCE_TYPES.filter(name => name !== "cluster"),
        field("Pattern", input("pattern", { required: true, value: draft.pattern }), "A name, a prefix with * at its end, or *.")),
      field("Host", input("host", { placeholder: "Any IP address", value: draft.host })),
    ],
    read: values => ({ pattern: "kafka-cluster", ...values, principal: principalOf(values.principal), host: values.host || "*" }),
    command: commands.addRule,
    run: rule => api.post("/acls", rule).then(() => "Added the rule."),
  });
}

export function removeRule(rule) {
  const { permission, principal, operation, type, pattern, host } = rule;
  changeDialog({
    title: "Remove rule", verb: "Remove", isDestructive: true, needs,
    text: `This rule ${permission === "deny" ? "denies" : "allows"} ${principal} “${operation}” on the ${type} ${pattern}.`,
    command: () => commands.removeRule(rule),
    run: () => api.remove("/acls", { permission, principal, operation, type, pattern, host }).then(() => "Removed the rule."),
  });
}
