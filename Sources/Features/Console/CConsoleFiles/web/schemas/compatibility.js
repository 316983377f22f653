import * as api from "../api.js";
import { martlet } from "../commands.js";
import { changeDialog } from "../dialogs.js";
import { h } from "../dom.js";
import * as format from "../format.js";
import { field, select, when } from "../forms.js";
import { right, toast } from "../widgets.js";

const DEFAULT = "default";
const MEANINGS = {
  BACKWARD: "A new version has to read the records of the latest version. Upgrade consumers first.",
  BACKWARD_TRANSITIVE: "A new version has to read the records of all earlier versions. Upgrade consumers first.",
  FORWARD: "The latest version has to read the records of a new version. Upgrade producers first.",
  FORWARD_TRANSITIVE: "All earlier versions have to read the records of a new version. Upgrade producers first.",
  FULL: "A new version and the latest version have to read each other's records. Upgrade in any order.",
  FULL_TRANSITIVE: "A new version and all earlier versions have to read each other's records. Upgrade in any order.",
  NONE: "Any valid schema is taken, even if it breaks consumers.",
};

/** A compatibility level in words: "Full transitive". */
export const levelName = level => format.capitalized(format.words(level));

/** Opens the dialog for the compatibility level of a subject, or without one for the default of all subjects. */
export async function configureCompatibility(signal, subject) {
  const route = subject ? api.path`/schemas/${subject}/compatibility` : "/registry/compatibility";
  const current = await api.get(route, {}, signal).catch(error => {
    if (!signal.aborted) toast(error.message);
  });
  if (!current || signal.aborted || document.querySelector("dialog")) return;
  changeDialog({
    title: subject ? `Compatibility of ${subject}` : "Default compatibility",
    text: subject
      ? "The level says which changes a new version may have."
      : "This level applies to each subject that has none of its own.",
    verb: "Save",
    fields: levelFields(current, subject),
    command: ({ level }) => command(subject, level),
    needs: () => subject ? right("alter-configs", "subject", subject) : right("alter-configs", "cluster"),
    async run({ level }) {
      if (level === DEFAULT) {
        await api.remove(route);
        return "The default compatibility applies again.";
      }
      await api.put(route, { compatibility: level });
      return `The compatibility is now “${levelName(level)}”.`;
    },
  });
}

function levelFields(current, subject) {
  const labels = Object.fromEntries(Object.keys(MEANINGS).map(level => [level, levelName(level)]));
  const chooser = select("level", { [DEFAULT]: "Default", ...labels }, current.default ? DEFAULT : current.compatibility);
  const meanings = { [DEFAULT]: meaningOfDefault(current, subject), ...MEANINGS };
  return [
    field("Level", chooser),
    Object.entries(meanings).map(([level, meaning]) => when(chooser, [level], h("small", meaning))),
  ];
}

function meaningOfDefault(current, subject) {
  const source = subject ? "The subject follows the registry's default." : "The built-in level applies.";
  if (!current.default) return source;
  return `${source} That is “${levelName(current.compatibility)}”. ${MEANINGS[current.compatibility]}`;
}

function command(subject, level) {
  const options = level === DEFAULT ? { reset: true } : { set: level };
  return martlet("schema compatibility", subject ? [subject] : [], options);
}
