import MartletEtcdGateway
import MartletHTTPClient

/// How brokers and commands get into etcd. Each of the files is optional, and is used if the folder has it.
struct EtcdAccess {
    static let authority = "etcd-authority.pem"
    /// A certificate with its key.
    static let certificate = "etcd.pem"
    static let password = "etcd.password"

    /// The value of `martlet.metadata.store`.
    let store: String
    let user: String?
    let files: PrivateFolder

    var fileNames: [String] { [Self.authority, Self.certificate, Self.password].filter(files.has) }

    /// - Parameter keys: the folder in which the broker finds the files.
    func settings(keys: PrivateFolder) -> [(key: String, value: String)] {
        [(key: "martlet.metadata.store", value: store)] + loginSettings(keys: keys)
    }

    /// The settings without the address.
    func loginSettings(keys: PrivateFolder) -> [(key: String, value: String)] {
        let fileSettings: KeyValuePairs = [
            "ca.file": Self.authority, "certificate.file": Self.certificate, "key.file": Self.certificate,
            "password.file": Self.password,
        ]
        var settings = fileSettings.filter { files.has($0.value) }.map { ($0.key, keys[$0.value]) }
        // With users, etcd 3.6 lets only root compact its history.
        if let user { settings += [("user", user), ("compact", "false")] }
        return settings.map { name, value in (key: "martlet.metadata.store.\(name)", value: value) }
    }

    func makeAdmin() throws -> EtcdAdmin {
        var settings = EtcdGateway.Settings(address: try EtcdAddress(store))
        let authority = files.has(Self.authority) ? files[Self.authority] : nil
        let certificate = files.has(Self.certificate) ? files[Self.certificate] : nil
        settings.tls = TLSFiles(authorities: authority, certificate: certificate, key: certificate)
        if let user { settings.user = EtcdUser(name: user, password: try readPassword(files[Self.password])) }
        return EtcdAdmin(settings)
    }
}
