import MartletSASL

/// A Kerberos principal with one or two components: `NAME@REALM` or `NAME/HOST@REALM`.
public struct KerberosName: Sendable {
    /// A user, or a service such as `kafka`.
    public let primary: String
    /// For a service, its host.
    public let instance: String?
    /// Nil if the text has none. A ticket always has one.
    public let realm: String?

    /// - Throws: if there are more than two components, which Kafka cannot map either, or several realms.
    public init(_ text: String) throws(SaslError) {
        let halves = text.utf8.split(separator: UInt8(ascii: "@"), omittingEmptySubsequences: false)
        let components = halves[0].split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
        let realm = halves.dropFirst().first
        guard halves.count <= 2, components.count <= 2, realm?.contains(UInt8(ascii: "/")) != true else {
            throw SaslError("\(text) is neither NAME@REALM nor NAME/HOST@REALM")
        }
        primary = String(decoding: components[0], as: UTF8.self)
        instance = components.dropFirst().first.map { String(decoding: $0, as: UTF8.self) }
        self.realm = realm.map { String(decoding: $0, as: UTF8.self) }
    }
}
