import MartletCertificatePrincipals
import MartletTLS
import Testing

struct PrincipalMappingTests {
    @Test(
        arguments: [
            ("DEFAULT", "CN=Ann/1,OU=Shop"),
            ("RULE:^CN=(.*?),OU=(.*?)$/$1@$2/L", "ann/1@shop"),
            ("RULE:^CN=(.*?),OU=Bank$/$1/, ,\n RULE:.*OU=(\\w{1,9})/$1/U , DEFAULT", "SHOP"),
            (#"RULE:CN=(.*)\/1(x)?,.*/$1\/$2\$1/"#, "Ann/$1"),
            ("RULE:CN=(...).*/$12$4$/", "Ann2$4$"),
            ("RULE:CN=Ann/ann/", nil), ("", nil),
        ] as [(String, String?)])
    func theFirstRuleThatMatchesTheWholeNameApplies(rules: String, user: String?) throws {
        #expect(try PrincipalMapping(rules).user(for: "CN=Ann/1,OU=Shop") == user)
    }

    @Test(arguments: ["default", "DEFAULTS", "RULE:a/b", "RULE:a/b/X", "RULE:(/b/", "RULE:(?!a)/b/", "RULE:a/${b}/"])
    func isRefused(rules: String) {
        #expect(throws: TLSError.self) { try PrincipalMapping(rules) }
    }

    @Test func aValueCannotPassForAnotherAttribute() throws {
        let made = try TLSIdentity.authority(named: "root", days: 1).issue(to: "x,CN=admin", hosts: ["::1"], days: 1)
        #expect(made.certificate.subject == #"CN=x\,CN\=admin"#)
    }
}
