import MartletTLS

/// A certificate authority in two files of a folder: `NAME.pem` and `NAME.key`.
struct CertificateAuthority {
    private static let lifetimeDays: Int32 = 3_650
    private static let certificateLifetimeDays: Int32 = 730

    private let identity: TLSIdentity

    /// - Parameter keyPath: nil if the key is in the folder.
    init(_ name: String, in folder: PrivateFolder, keyPath: String? = nil) throws {
        let key = keyPath ?? folder["\(name).key"]
        let certificate = folder["\(name).pem"]
        let files = ["ssl.key.location": key, "ssl.certificate.location": certificate]
        guard let found = try? TLSSettings({ files[$0] }).identities().first else {
            throw SetupError("\(certificate) and its key \(key) are needed")
        }
        identity = found
    }

    /// Writes the files of a new authority.
    ///
    /// - Parameter keyPath: an absolute path; nil to keep the key in the folder.
    static func create(_ name: String, in folder: PrivateFolder, keyPath: String? = nil) throws {
        let identity = try TLSIdentity.authority(named: "Martlet \(name) \(makeSecret().prefix(8))", days: lifetimeDays)
        let parts = (keyPath ?? folder["\(name).key"]).split(separator: "/")
        let keyFolder = PrivateFolder(path: "/" + parts.dropLast().joined(separator: "/"))
        try keyFolder.write(identity.keyPEM, to: String(parts.last ?? ""))
        try folder.write(identity.chainPEM, to: "\(name).pem")
    }

    /// Returns a new certificate and its key in PEM. They belong into one file, so that both change at once.
    func issue(to name: String, isOrganization: Bool = false, host: String) throws -> String {
        let issued = try identity.issue(
            to: name, isOrganization: isOrganization, hosts: [host], days: Self.certificateLifetimeDays)
        return issued.chainPEM + issued.keyPEM
    }
}
