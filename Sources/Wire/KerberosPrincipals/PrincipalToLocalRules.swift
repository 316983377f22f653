import MartletSASL

/// The rules of `sasl.kerberos.principal.to.local.rules`, which make a user's name of a Kerberos principal.
public struct PrincipalToLocalRules: Sendable {
    private enum Rule {
        /// `DEFAULT`: the first component of any principal in the default realm.
        case defaultRealm
        case rewrite(RewriteRule)
    }

    private var rules: [Rule] = []

    /// - Throws: if a rule is malformed.
    public init(_ texts: [String]) throws(SaslError) {
        for text in texts {
            do throws(SaslError) {
                rules.append(text == "DEFAULT" ? .defaultRealm : .rewrite(try RewriteRule(text)))
            } catch {
                throw SaslError("rule \(rules.count + 1) \(error)")
            }
        }
    }

    /// Returns the result of the first rule that applies.
    ///
    /// - Parameter defaultRealm: that of krb5.conf.
    /// - Throws: if no rule applies, or the first one that does gives no valid name.
    public func user(for principal: String, defaultRealm: String) throws(SaslError) -> String {
        let name = try KerberosName(principal)
        guard let realm = name.realm else { throw SaslError("\(principal) has no realm") }
        var parts = [realm, name.primary]
        if let instance = name.instance { parts.append(instance) }
        for rule in rules {
            let result: String?
            switch rule {
            // Equality of strings would take different spellings of a letter for the same realm.
            case .defaultRealm: result = realm.utf8.elementsEqual(defaultRealm.utf8) ? name.primary : nil
            case .rewrite(let rewrite): result = try rewrite.apply(to: parts)
            }
            guard let user = result else { continue }
            guard !user.isEmpty, !user.utf8.contains(where: "/@".utf8.contains) else {
                throw SaslError("a rule turns \(principal) into '\(user)', which is empty or has / or @")
            }
            return user
        }
        throw SaslError("no rule of sasl.kerberos.principal.to.local.rules applies to \(principal)")
    }
}
