import MartletKerberosPrincipals
import MartletSASL
import Testing

/// The expected users and refusals are those of `KerberosShortNamer` in Kafka 4.3.1, with the default realm SHOP.
struct PrincipalToLocalRulesTests {
    private func user(for principal: String, rules: String) throws(SaslError) -> String {
        try PrincipalToLocalRules(rules.split(separator: ",").map(String.init)).user(
            for: principal, defaultRealm: "SHOP")
    }

    @Test(arguments: [
        ("DEFAULT", "ann@SHOP", "ann"),
        ("DEFAULT", "kafka/one.shop@SHOP", "kafka"),
        ("RULE:[1:$1]", "ann@OTHER", "ann"),
        ("RULE:[1:$1]/L", "Ann@SHOP", "ann"),
        ("RULE:[1:$1]U", "Ann@SHOP", "ANN"),
        ("RULE:[2:$2-$1.$0]", "web/one@SHOP", "one-web.SHOP"),
        ("RULE:[2:$1],RULE:[1:x$1]", "ann@SHOP", "xann"),
        ("RULE:[1:$1@$0](.*@PARTNER)s/@.*/-partner/,DEFAULT", "bob@PARTNER", "bob-partner"),
        ("RULE:[1:$1@$0](.*@PARTNER)s/@.*/-partner/,DEFAULT", "bob@SHOP", "bob"),
        ("RULE:[1:$1](an)s/a/b/,DEFAULT", "ann@SHOP", "ann"),
        ("RULE:[1:$1]s/n/m/", "ann@SHOP", "amn"),
        ("RULE:[1:$1]s/n/m/g/U", "ann@SHOP", "AMM"),
        ("RULE:[1:$1]s/x///L", "Ann@SHOP", "ann"),
        ("RULE:[1:$1]s/(a)(n*)/$2$11/", "ann@SHOP", "nna1"),
        (#"RULE:[1:$1]s/a/\$/"#, "ann@SHOP", "$nn"),
        ("RULE:[1:$1]s/.*/x/g", "ann@SHOP", "xx"),
        ("RULE:[1:$1]s/x*/-/g", "añn@SHOP", "-a-ñ-n-"),
        ("RULE:[1:$1]s/^n/-/g", "nn@SHOP", "-n"),
        ("RULE:[1:$1]s/$/-x/", "ann@SHOP", "ann-x"),
    ])
    func aPrincipalBecomesAUser(rules: String, principal: String, expected: String) throws {
        #expect(try user(for: principal, rules: rules) == expected)
    }

    @Test(arguments: [
        ("DEFAULT", "ann@OTHER"),
        ("DEFAULT", "ann@shop"),
        ("DEFAULT", "a/b/c@SHOP"),
        ("DEFAULT", #"ann\@other@SHOP"#),
        ("RULE:[2:$1]", "ann@SHOP"),
        ("RULE:[1:$1@$0],DEFAULT", "ann@SHOP"),
        ("RULE:[2:$1/$2],DEFAULT", "web/one@SHOP"),
        ("RULE:[1:$2],DEFAULT", "ann@SHOP"),
        ("RULE:[1:$],DEFAULT", "ann@SHOP"),
        ("RULE:[1:$1]s/a/$1/,DEFAULT", "ann@SHOP"),
    ])
    func aPrincipalIsRefused(rules: String, principal: String) throws {
        let parsed = try PrincipalToLocalRules(rules.split(separator: ",").map(String.init))
        #expect(throws: SaslError.self) { try parsed.user(for: principal, defaultRealm: "SHOP") }
    }

    /// Kafka would let this user log in.
    @Test func anEmptyNameIsRefused() {
        #expect(throws: SaslError.self) { try user(for: "ann@SHOP", rules: "RULE:[1:$1]s/.*//") }
    }

    @Test(arguments: [
        "default", "DEFAULT/L", "RULE:[:$1]", "RULE:[1:$1", "RULE:[1:$1]/l", "RULE:[1:$1]/L/U", "RULE:[1:$1](a",
        "RULE:[1:$1]((a|b))", "RULE:[1:$1]s/a/b", "RULE:[1:$1]s/a/b/L/g", "RULE:[1:$1]s/[/b/",
    ])
    func isNoRule(text: String) {
        let error = #expect(throws: SaslError.self) { try PrincipalToLocalRules(["DEFAULT", text]) }
        #expect(error?.description.hasPrefix("rule 2 ") == true)
    }
}
