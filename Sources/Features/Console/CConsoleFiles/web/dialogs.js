import { Problem } from "./api.js";
import { h, fill, patch } from "./dom.js";
import { form, submitButton, valuesOf } from "./forms.js";
import { button, commandLine, failure, iconButton, muted, notice, toast } from "./widgets.js";

/** Shows what `build({ signal, close })` returns. The signal is aborted when the dialog closes. */
export function openDialog({ title, kind, tools }, build) {
  const lifetime = new AbortController();
  const { signal } = lifetime;
  const close = () => {
    lifetime.abort();
    dialog.close();
    dialog.remove();
  };
  const dialog = h("dialog", { class: kind, "aria-label": title, onclose: close },
    h("header", h("h2", title), tools, iconButton("close", "Close", close)), build({ signal, close }));
  for (const event of ["hashchange", "loginrequired"]) addEventListener(event, close, { signal });
  document.body.append(dialog);
  dialog.showModal();
  dialog.querySelector("input, select, textarea")?.focus();
  return dialog;
}

/**
 * Asks before a change, and shows its command.
 *
 * `read(values)` makes a request of the form's values, or throws. The other functions get that request:
 * - `command(request)` and `needs(request)` give the command line and the permission for it;
 * - `preview(request, { signal, show })`, if there is one, has to return a plan before the change is offered.
 *   `previewVerb` labels its button, and with `previewsAtOnce` it runs when the dialog opens;
 * - `run(request, { signal, show, plan })` makes the change and returns a message. It is never repeated unasked.
 */
export function changeDialog(change) {
  openDialog(change, dialog => new ChangeForm(change, dialog).element);
}

class ChangeForm {
  #change;
  #dialog;
  #previewed;
  #fields;
  #previewButton;
  #runButton;
  #command = h("div.field");
  #output = h("div.stack", { "aria-live": "polite" });
  #errors = h("div.stack");

  constructor(change, dialog) {
    this.#change = { read: values => values, ...change };
    this.#dialog = dialog;
    this.#fields = h("fieldset.stack", { oninput: () => this.#edited() }, change.fields);
    this.#previewButton = change.preview && submitButton(change.previewVerb ?? "Preview", null);
    this.#runButton = submitButton(change.verb, change.isDestructive ? "destructive" : "primary");
    this.element = form((values, submitter) => this.#submit(values, submitter),
      change.text && h("p", change.text), this.#fields, this.#output, this.#command, this.#errors,
      h("footer.actions", button("Cancel", dialog.close), this.#previewButton, this.#runButton));
    this.#edited();
    if (change.previewsAtOnce) this.#submit(valuesOf(this.element), this.#previewButton);
  }

  #edited() {
    this.#previewed = null;
    fill(this.#output);
    fill(this.#errors);
    this.#setBusy(false);
    try {
      this.#showCommand(this.#change.read(valuesOf(this.element)));
    } catch (error) {
      patch(this.#command, muted(error.message));
    }
  }

  #showCommand(request) {
    const command = this.#change.command(request);
    patch(this.#command, command && [h("small", "The same on the command line"), commandLine(command)]);
  }

  #setBusy(isBusy) {
    this.#fields.disabled = isBusy;
    this.#runButton.disabled = isBusy || Boolean(this.#previewButton && !this.#previewed?.plan);
    if (this.#previewButton) this.#previewButton.disabled = isBusy;
  }

  async #submit(values, submitter) {
    const isPreview = submitter === this.#previewButton;
    let { request, plan } = (!isPreview && this.#previewed) || {};
    const context = { signal: this.#dialog.signal, plan, show: (...content) => patch(this.#output, content) };
    this.#previewed = null;
    this.#setBusy(true);
    fill(this.#errors);
    try {
      request ??= this.#change.read(values);
      this.#showCommand(request);
      if (isPreview) this.#previewed = { request, plan: await this.#change.preview(request, context) };
      else this.#finish(await this.#change.run(request, context));
    } catch (error) {
      this.#fail(error, request, isPreview);
    }
    this.#setBusy(false);
    (this.#previewButton ?? this.#runButton).focus();
  }

  #finish(message) {
    this.#dialog.close();
    toast(message);
    if (this.#change.leadsTo) location.hash = this.#change.leadsTo;
    else dispatchEvent(new Event("datachange"));
  }

  #fail(error, request, isPreview) {
    const isInDoubt = !isPreview && error instanceof Problem && (!error.status || error.status >= 500);
    if (!isPreview && this.#dialog.signal.aborted) toast(`${this.#change.title} failed: ${error.message}`);
    fill(this.#errors,
      failure(error, { needs: request && this.#change.needs(request) }),
      isInDoubt && notice("warn", "The change may have been made all the same. Check before you repeat it."));
  }
}
