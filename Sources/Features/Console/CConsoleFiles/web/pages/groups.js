import { martlet } from "../commands.js";
import { either } from "../permissions.js";
import { column, numeric, prose, serverList, sortable } from "../table.js";
import { lagFigure, lagTrend, recordLag } from "../trend.js";
import { empty, link, pageHeader, right, stateBadge, topicLinks } from "../widgets.js";

export const LIST_GROUPS = either(right("describe", "group"), right("describe", "cluster"));

export const groupsPage = signal => [pageHeader("Groups"), groupList(signal)];

function hasCompleteLag({ lag, uncommitted, topics }) {
  return topics.length > 0 ? lag != null && uncommitted != null : uncommitted > 0;
}

export function groupList(signal, topic) {
  return serverList(signal, {
    route: "/groups", query: { topic }, label: "groups",
    onload: groups => groups.forEach(group => recordLag(group, { topic, isComplete: hasCompleteLag(group) })),
    columns: [
      sortable(prose("Group", "group", group => link("groups", group))),
      sortable(column("State", "state", stateBadge)),
      sortable(numeric("Lag", "lag", lagFigure)),
      column("Trend", null, (_, { group }) => lagTrend(group, topic)),
      prose("Topics", "topics", topics => topicLinks(topics)),
      sortable(column("Type", "type")),
    ],
    whenEmpty: () => empty("No groups", "Read with a group id, and the group appears here with its lag.",
      martlet("consume", [topic ?? "orders"], { group: "billing", from: "beginning" })),
  });
}
