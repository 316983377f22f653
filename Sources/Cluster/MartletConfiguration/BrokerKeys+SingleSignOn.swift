extension BrokerSetting<String?> {
    public static let consoleOidcClientId = Self(
        string(
            "martlet.console.oidc.client.id", nil,
            about: """
                Client id of the console at the provider that sasl.oauthbearer.expected.issuer names. Setting it turns \
                single sign-on on.
                """))

    public static let consoleOidcClientSecret = Self(
        password(
            "martlet.console.oidc.client.secret",
            about: "Secret of the console's client; when not set, the console is a public client."))

    public static let consoleOidcRedirectUrl = Self(
        string(
            "martlet.console.oidc.redirect.url", nil,
            about: "Address of the console, with a slash at its end, to which the provider sends the browser back."))
}

extension BrokerSetting<[String]> {
    public static let consoleOidcScopes = Self(
        list(
            "martlet.console.oidc.scopes", "",
            about: "Scopes that single sign-on requests besides openid, such as profile, email or groups."))
}

extension BrokerSetting<Int64> {
    public static let consoleOidcSessionMs = Self(
        int(
            "martlet.console.oidc.session.ms", 3_600_000, .atLeast(1_000),
            about: "Time after which a login by single sign-on ends; more than eight hours count as eight hours."))
}

extension BrokerKeys {
    static let singleSignOn = definitions(
        .consoleOidcClientId, .consoleOidcClientSecret, .consoleOidcRedirectUrl, .consoleOidcScopes,
        .consoleOidcSessionMs)
}
