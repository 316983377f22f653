import { openDialog } from "../dialogs.js";
import { h, fill } from "../dom.js";
import { checkbox, field, form, input, submitButton } from "../forms.js";
import { button, failure } from "../widgets.js";
import { fieldName, fieldPath } from "./fields.js";

/** Lets the user choose the columns of a `RecordsView`, among the fields of its records or by name. */
export function chooseColumns(view) {
  openDialog({ title: "Columns" }, ({ close }) => {
    const shown = view.columns;
    const offered = [...new Set([...shown, ...view.list.fields])];
    const choice = name => checkbox(h("code", name), { name: "column", value: name, checked: shown.includes(name) });
    const errors = h("div.stack");

    function apply({ other }) {
      try {
        const typed = other.trim() ? [fieldName(fieldPath(other))] : [];
        view.setColumns([...new FormData(element).getAll("column"), ...typed]);
        close();
      } catch (error) {
        fill(errors, failure(error));
      }
    }

    const element = form(apply,
      h("p", "Show fields of the value or the key, and headers, in columns of their own."),
      offered.length > 0 && h("div.column-choices", offered.map(choice)),
      field("Another field", input("other", { placeholder: 'value.user.id or headers["source"]' })),
      errors,
      h("footer.actions", button("Cancel", close), submitButton("Apply")));
    return element;
  });
}
