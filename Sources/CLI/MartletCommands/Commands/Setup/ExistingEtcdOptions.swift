import MartletArgumentParsing
import MartletEtcdGateway
import MartletHTTPClient
import MartletOfflineTools

/// The options for an etcd that Martlet has not installed.
struct ExistingEtcdOptions: ParsableArguments {
    @Option(
        valueName: "ADDRESS", help: "Its members, and a name for the cluster there: etcds://HOST:PORT,HOST:PORT/NAME.")
    var etcd: String?
    @Option(valueName: "FILE", kind: .file, help: "The authority of its certificates, in PEM. (default: the system's)")
    var etcdAuthority: String?
    @Option(valueName: "FILE", kind: .file, help: "A client certificate that it accepts, in PEM.")
    var etcdCertificate: String?
    @Option(valueName: "FILE", kind: .file, help: "The key of that certificate. (default: in the certificate's file)")
    var etcdKey: String?
    @Option(valueName: "NAME", help: "Its user for the brokers. With root, a user for this cluster alone is created.")
    var etcdUser: String?
    @Option(valueName: "FILE", kind: .file, help: "A file with the password of --etcd-user.")
    var etcdPasswordFile: String?

    func validate() throws {
        guard let etcd else {
            let others = [etcdAuthority, etcdCertificate, etcdKey, etcdUser, etcdPasswordFile]
            guard others.allSatisfy({ $0 == nil }) else { throw ValidationError("the options for etcd need --etcd") }
            return
        }
        guard (try? EtcdAddress(etcd))?.usesTLS == true else {
            throw ValidationError("--etcd \(etcd) is not etcds://HOST:PORT,HOST:PORT/NAME")
        }
        guard (etcdUser == nil) == (etcdPasswordFile == nil) else {
            throw ValidationError("--etcd-user and --etcd-password-file need each other")
        }
        guard etcdKey == nil || etcdCertificate != nil else {
            throw ValidationError("--etcd-key needs --etcd-certificate")
        }
    }

    /// Returns nil without `--etcd`.
    func read() throws -> ExistingEtcd? {
        guard let etcd else { return nil }
        let tls = TLSFiles(authorities: etcdAuthority, certificate: etcdCertificate, key: etcdKey ?? etcdCertificate)
        var login: (user: String, passwordFile: String)?
        if let etcdUser, let etcdPasswordFile { login = (etcdUser, etcdPasswordFile) }
        return try ExistingEtcd(store: etcd, tls: tls, login: login)
    }
}
