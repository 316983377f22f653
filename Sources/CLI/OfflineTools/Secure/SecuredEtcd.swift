import MartletEtcdGateway
import MartletPlainText
import MartletRuntime
import MartletTLS

/// The files, settings and commands for an etcd that asks for a certificate and for a login.
///
/// No certificate has a common name: etcd would take it for a user, and its HTTP gateway refuses clients that have one.
/// etcd compacts its history itself, since 3.6 lets only root ask for that.
struct SecuredEtcd {
    private let text: String
    private let address: EtcdAddress
    private let folder: SecurityFolder
    private var user: String { "martlet-\(address.name)" }

    init(_ text: String, _ folder: SecurityFolder) throws {
        self.text = text
        self.folder = folder
        address = try EtcdAddress(text)
    }

    /// Writes the files of etcd and of one broker. Returns what is to be done at etcd, the first time.
    func prepare(brokerFolder own: String, host: String) throws -> [String] {
        let isNew = !folder.has("etcd/martlet.password")
        if isNew {
            for name in ["root", "martlet"] {
                try folder.write("etcd/\(name).password", SecurityFolder.secret() + "\n")
            }
        }
        let members = address.endpoints.map(\.host)
        if !folder.has("etcd/peer.pem") { try makePeerCertificate(for: members) }
        try folder.issue("etcd/member.pem", to: "etcd", isOrganization: true, hosts: members)
        try folder.issue("\(own)/etcd.pem", to: "etcd client", isOrganization: true, hosts: [host])
        try folder.write("\(own)/etcd.password", readText(folder["etcd/martlet.password"]))
        return isNew ? [instructions] : []
    }

    /// Any Raft peer of etcd can change any key. So its members have a certificate authority of their own, whose key is
    /// dropped.
    private func makePeerCertificate(for members: [String]) throws {
        let authority = try TLSIdentity.authority(named: "Peers of etcd", days: 3_650)
        let peer = try authority.issue(to: "etcd peer", isOrganization: true, hosts: members, days: 3_650)
        try folder.write("etcd/peer-authority.pem", authority.chainPEM)
        try folder.write("etcd/peer.pem", peer.chainPEM + peer.keyPEM)
    }

    func settings(_ own: String) -> String { "martlet.metadata.store=\(text)\n" + accessSettings(own) }

    /// What is to be done for a broker whose settings were made without etcd.
    func growthInstructions(_ own: String) -> String {
        """
        To make it the first broker of the cluster, add these lines there, and start it again:
        \(accessSettings(own).split(separator: "\n").map { "    \($0)" }.joined(separator: "\n"))
        Then move its metadata to etcd:
            martlet cluster grow --store \(text) --command-config \(folder["client.properties"])
        """
    }

    private func accessSettings(_ own: String) -> String {
        """
        martlet.metadata.store.ca.file=\(folder[own])/authority.pem
        martlet.metadata.store.certificate.file=\(folder[own])/etcd.pem
        martlet.metadata.store.key.file=\(folder[own])/etcd.pem
        martlet.metadata.store.user=\(user)
        martlet.metadata.store.compact=false
        martlet.metadata.store.password.file=\(folder[own])/etcd.password

        """
    }

    private var instructions: String {
        let member = folder["etcd/member.pem"]
        let authority = folder["authority.pem"]
        return """
            Copy \(folder["etcd/*.pem"]) and \(authority) to /etc/etcd on etcd's machines, for the user etcd alone.
            Give all its URLs https://, and add to /etc/default/etcd:
                ETCD_CERT_FILE=/etc/etcd/member.pem
                ETCD_KEY_FILE=/etc/etcd/member.pem
                ETCD_TRUSTED_CA_FILE=/etc/etcd/authority.pem
                ETCD_CLIENT_CERT_AUTH=true
                ETCD_PEER_CERT_FILE=/etc/etcd/peer.pem
                ETCD_PEER_KEY_FILE=/etc/etcd/peer.pem
                ETCD_PEER_TRUSTED_CA_FILE=/etc/etcd/peer-authority.pem
                ETCD_PEER_CLIENT_CERT_AUTH=true
                ETCD_AUTO_COMPACTION_RETENTION=1h

            When etcd runs, make a user who may only touch this cluster's keys, and turn logins on:
                export ETCDCTL_ENDPOINTS=\(address.endpoints.map { "https://\($0)" }.joined(separator: ","))
                export ETCDCTL_CACERT=\(authority) ETCDCTL_CERT=\(member) ETCDCTL_KEY=\(member)
                etcdctl role add \(user)
                etcdctl role grant-permission \(user) --prefix readwrite \(address.prefix)
                etcdctl user add \(user) --interactive=false < \(folder["etcd/martlet.password"])
                etcdctl user grant-role \(user) \(user)
                etcdctl user add root --interactive=false < \(folder["etcd/root.password"])
                etcdctl auth enable
            """
    }
}
