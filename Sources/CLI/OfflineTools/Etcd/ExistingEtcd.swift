import MartletEtcdGateway
import MartletEtcdStore
import MartletHTTPClient
import MartletPlainText

/// An etcd that somebody else runs, with the files and the login that the operator has for it.
package struct ExistingEtcd {
    let store: String
    private var settings: EtcdGateway.Settings

    /// - Parameters:
    ///   - store: `etcds://HOST:PORT,HOST:PORT/NAME`.
    ///   - login: if the user is root, the brokers get a user of their own.
    package init(store: String, tls: TLSFiles, login: (user: String, passwordFile: String)?) throws {
        self.store = store
        settings = EtcdGateway.Settings(address: try EtcdAddress(store))
        settings.tls = tls
        if let login { settings.user = EtcdUser(name: login.user, password: try readPassword(login.passwordFile)) }
    }

    private var isRoot: Bool { settings.user?.name == "root" }

    /// The name with which brokers log in.
    var brokerUser: String? { isRoot ? "martlet-\(settings.address.name)" : settings.user?.name }

    func checkThatNameIsFree() throws {
        guard try EtcdAdmin(settings).clusterID() != nil else { return }
        throw SetupError("this etcd has a cluster '\(settings.address.name)' already: choose another name in --etcd")
    }

    /// Puts what brokers need into the folder, and checks that it works. Root's password is stored nowhere.
    @discardableResult
    func prepareAccess(in folder: PrivateFolder) throws -> EtcdAccess {
        // Files that work must not be replaced by files that do not.
        try EtcdAdmin(settings).checkAccess()
        if let authorities = settings.tls.authorities {
            try folder.write(readText(authorities), to: EtcdAccess.authority)
        }
        if let certificate = settings.tls.certificate, let key = settings.tls.key {
            let paths = certificate == key ? [key] : [certificate, key]
            try folder.write(paths.map { try readText($0) }.joined(separator: "\n"), to: EtcdAccess.certificate)
        }
        if isRoot, let brokerUser {
            if !folder.has(EtcdAccess.password) { try folder.write(makeSecret() + "\n", to: EtcdAccess.password) }
            let user = EtcdUser(name: brokerUser, password: try readPassword(folder[EtcdAccess.password]))
            try EtcdAdmin(settings).addClusterUser(user)
        } else if let user = settings.user {
            try folder.write(user.password + "\n", to: EtcdAccess.password)
        }
        let access = EtcdAccess(store: store, user: brokerUser, files: folder)
        try access.makeAdmin().checkAccess()
        return access
    }
}
