import CMartletKerberos
import MartletSASL

/// What a keytab holds for one principal.
package struct Keytab: Sendable {
    package private(set) var keys: [KerberosKey] = []
    /// The other principals that have keys in it.
    package private(set) var otherPrincipals: Set<String> = []

    private init() {}

    /// - Parameter name: a path, or nil for the default keytab.
    /// - Throws: if the keytab cannot be read.
    package static func read(_ name: String?, for principal: String) throws(KerberosError) -> Keytab {
        var keytab = Keytab()
        var error = martlet_krb5_error()
        let isRead = withUnsafeMutablePointer(to: &keytab) { owner in
            name.withCStringOrNull { martlet_krb5_keytab_read($0, principal, owner, visitEntry, &error) }
        }
        guard isRead else { throw KerberosError(error, context: "the keytab \(name ?? "of krb5.conf") cannot be read") }
        return keytab
    }

    fileprivate mutating func add(_ key: martlet_krb5_key, of principal: String, isWanted: Bool) {
        guard isWanted else {
            otherPrincipals.insert(principal)
            return
        }
        let bytes = Array(UnsafeBufferPointer(start: key.bytes, count: key.count))
        keys.append(KerberosKey(version: key.version, encryptionType: key.encryption_type, bytes: bytes))
    }
}

private func visitEntry(
    owner: UnsafeMutableRawPointer?, principal: UnsafePointer<CChar>?, isWanted: Bool, key: martlet_krb5_key
) {
    guard let owner, let principal else { return }
    owner.assumingMemoryBound(to: Keytab.self).pointee.add(key, of: String(cString: principal), isWanted: isWanted)
}
