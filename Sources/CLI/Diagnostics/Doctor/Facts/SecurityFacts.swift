import MartletRuntime
import MartletTLS

/// The facts about a broker's certificates and ciphers, and about the login at its etcd.
package struct SecurityFacts {
    /// Why the settings must not serve the data that `martlet secure` has prepared.
    var openData: String?
    /// Why listeners, or connections to etcd, cannot have TLS.
    var problems: [TLSError] = []
    var weakCipherSuites: [(listener: String, suites: [String])] = []
    /// The certificates that the broker presents.
    var certificates: [Certificate] = []
    var authorities: [Certificate] = []
    /// A member of etcd that responds without a certificate or a login.
    var openEtcd: HostPort?
    /// Why etcd serves no read with the broker's settings.
    var etcdProblem: String?
}
