import * as api from "../api.js";
import { h, fill } from "../dom.js";
import { capitalized } from "../format.js";
import { field, form, input, select, submitButton, textarea, when } from "../forms.js";
import { clusterName } from "../label.js";
import { beginLogin, registeredAddress } from "../sso.js";
import { button, muted, notice } from "../widgets.js";

export function loginPage({ reason, cancel, providerError } = {}) {
  const method = select(null, { password: "User and password", token: "OIDC token" });
  const errors = h("div.stack", { role: "alert" });
  const submit = submitButton("Log in");
  const singleSignOn = h("div.single-sign-on", { hidden: true });
  const providerErrors = h("div.single-sign-on", { hidden: true });

  function showProviderError({ message }) {
    fill(providerErrors, h("div.notice.bad", { role: "alert" }, capitalized(message)));
    providerErrors.hidden = false;
  }

  function offerSingleSignOn(consoleUrl) {
    if (!consoleUrl) return;
    const begin = button("Log in with single sign-on", () => beginLogin(consoleUrl).catch(showProviderError), "primary");
    fill(singleSignOn, begin, muted("or"));
    singleSignOn.hidden = false;
    submit.classList.remove("primary");
    if (!document.activeElement.value) begin.focus();
  }

  async function logIn({ user, password, token }) {
    submit.disabled = true;
    try {
      if (password && !isSecureContext) throw new Error("The password was not sent.");
      await api.post("/session", { user, password, token: token?.trim() });
      // Nothing that the previous user has seen stays in memory.
      location.reload();
    } catch (error) {
      fill(errors, notice("bad", capitalized(error.message)));
      submit.disabled = false;
    }
  }

  if (providerError) showProviderError(providerError);
  registeredAddress().then(offerSingleSignOn);
  return h("main.login",
    h("img", { src: "console/logo.svg", alt: "" }), h("h1", "Log in to Martlet"), clusterName(), muted(reason ?? location.host),
    !isSecureContext && notice("warn", "This connection is not encrypted. Open the console over HTTPS to log in."),
    providerErrors, singleSignOn,
    form(logIn,
      field("Method", method),
      when(method, ["password"],
        field("User", input("user", { required: true, autocomplete: "username" })),
        field("Password", input("password", { required: true, type: "password", autocomplete: "current-password" }))),
      when(method, ["token"], field("Token", textarea("token", { required: true, rows: 5 }), "From your identity provider.")),
      errors, submit, cancel && button("Continue without a login", cancel, "quiet")));
}
