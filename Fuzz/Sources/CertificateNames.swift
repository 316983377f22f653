import MartletCertificatePrincipals
import MartletTLS

/// The subject of a client's certificate in DER, and rules that make a user of it.
enum CertificateNames {
    static func run(_ input: inout FuzzInput) {
        let name = DistinguishedName.text(der: input.part()) ?? "CN=ann,O=shop"
        require(!name.utf8.contains(0), "a name has a NUL")
        let rules = String(decoding: input.take(300), as: UTF8.self)
        guard (try? PrincipalMapping(rules)) != nil else { return }
        require((try? PrincipalMapping(rules + "\n,DEFAULT"))?.user(for: name) != nil, "DEFAULT takes no name")
    }
}
