import MartletEtcdGateway
import MartletRuntime

/// The part of a `MachineInstallation` for the machine's member of etcd.
///
/// A member that has lost its data must not run under its old id. It has forgotten its votes, and two such members would be a
/// majority with an empty log. So the service's settings only work with existing data. The list of members, which a first start
/// needs, is in a file that exists only during the installation.
struct EtcdMemberInstallation {
    private enum Action {
        /// The member has its data.
        case keep
        /// It forms a new etcd with the other members.
        case form
        /// It enters the running etcd, in place of its predecessor if it had one.
        case join
    }

    private static let firstStartSettings = "etcd-first-start.env"
    private static let settings = "etcd.env"
    /// It has the name of the last member of which this machine had data.
    private static let startedMember = "started-member"

    private let source: MachineFolder
    private let service: SystemService
    private let target: PrivateFolder
    private let etcd: EtcdAdmin
    private let timeout: Interval
    private let name: String
    /// Whether the last member that had data on this machine is the one that the folder names.
    private let wasStarted: Bool
    private var plannedAction = Action.keep

    /// Decides what to do, and changes nothing.
    init(_ source: MachineFolder, timeout: Interval) throws {
        guard SystemProgram.path(of: "etcd") != nil else {
            throw SetupError("this machine has no etcd: run 'apt install etcd-server', or put it into /usr/local/bin")
        }
        self.source = source
        self.timeout = timeout
        service = try SystemService("martlet-etcd")
        target = PrivateFolder(path: "/etc/martlet-etcd", readers: service.group)
        etcd = try source.etcdAccess.makeAdmin()
        name = source.inventory.etcdMemberName(of: source.machine).description
        wasStarted = try target.readIfPresent(Self.startedMember) == name
        try service.checkPorts([ClusterInventory.Machine.etcdClientPort, ClusterInventory.Machine.etcdPeerPort])
        plannedAction = try chooseAction()
    }

    var plan: String {
        switch plannedAction {
        case .keep: "the member of etcd gets its certificate, and keeps its data"
        case .form: "the member of etcd is started, and forms a new etcd with the others"
        case .join: "the member of etcd is started, and gets its data from the others"
        }
    }

    private var inventory: ClusterInventory { source.inventory }
    private var peerURL: String { source.machine.etcdPeerURL }

    /// After a reset or a replacement the member has another directory, so nothing has to be deleted.
    private var data: PrivateFolder { PrivateFolder(path: "/var/lib/martlet-etcd/\(name)") }

    private var hasData: Bool { data.has("member/wal") }

    // MARK: Deciding

    private func chooseAction() throws -> Action {
        if hasData { return .keep }
        let mayForm = inventory.isEtcdNew && !wasStarted
        guard let (_, members) = try? retry(for: mayForm ? .zero : timeout, findMajority) else {
            guard mayForm else {
                throw SetupError(
                    "this machine has no data of etcd, and reaches no majority of its members. Start the other machines, and "
                        + "check that the folder is the newest. If two have lost their data, 'martlet etcd reset' makes a new etcd"
                )
            }
            try etcd.checkThatNoBrokerUsesIt(statuses: etcd.readStatuses())
            return .form
        }
        for predecessor in predecessors(among: members) { try checkRemoval(of: predecessor) }
        return .join
    }

    private func checkRemoval(of member: EtcdMember) throws {
        if let running = EtcdMemberName(member.name), running.generation > source.machine.generation {
            throw SetupError("\(source.files.path) is outdated: this machine has been replaced since it was written")
        }
        if !member.peerURLs.contains(peerURL), let url = member.clientURLs.first, etcd.responds(atURL: url) {
            throw SetupError(
                "the machine that this one replaces still runs, at \(url): "
                    + "run 'systemctl disable --now martlet martlet-etcd' there")
        }
    }

    /// Returns another machine's member that has a majority, and the members that it knows. After a reset, some machines may still
    /// run the former etcd.
    private func findMajority() throws -> (peer: EtcdAdmin, members: [EtcdMember]) {
        for other in inventory.etcdMachines where other != source.machine {
            let peer = etcd.only(other.etcdEndpoint)
            guard let members = try? peer.membersOfMajority() else { continue }
            if members.contains(where: { EtcdMemberName($0.name)?.token == inventory.etcdToken }) {
                return (peer, members)
            }
        }
        throw SetupError("etcd has no majority")
    }

    /// The members that have to go before this one can join. A member has client URLs once it has run, and one that was added
    /// has no name until then.
    private func predecessors(among members: [EtcdMember]) -> [EtcdMember] {
        let knownURLs = Set(inventory.etcdMachines.map(\.etcdPeerURL))
        return members.filter { member in
            if member.peerURLs.contains(peerURL) { return !member.clientURLs.isEmpty }
            let isAbandoned = member.name.isEmpty && knownURLs.isDisjoint(with: member.peerURLs)
            return EtcdMemberName(member.name)?.nodeID == source.machine.nodeID || isAbandoned
        }
    }

    // MARK: Acting

    func run() throws {
        if !hasData || !wasStarted { try service.stop() }
        // The member may have got data between the plan and the stop. If the plan were carried out anyway:
        //
        // 1. An installation starts the member and is killed. The next one finds no data yet, and plans to join.
        // 2. The member writes its data. The installation takes it for a predecessor, removes it from etcd, and adds a new one.
        // 3. The service starts with the data of the removed member, and ends. Each further installation keeps that data.
        let action = hasData ? Action.keep : plannedAction
        try MachinePaths.installation.remove(Self.firstStartSettings)
        try target.copy([EtcdAccess.authority, ClusterDirectory.memberCertificate], from: source.files)
        try target.write(serviceSettings, to: Self.settings)
        switch action {
        case .keep:
            try service.start()
        case .form:
            let members = inventory.etcdMachines.map { "\(inventory.etcdMemberName(of: $0))=\($0.etcdPeerURL)" }
            try startWithoutData(members: members, state: "new")
        case .join:
            // etcd refuses a change of its members until they have all been connected for some seconds.
            try startWithoutData(members: retry(for: timeout, register), state: "existing")
            try waitForMember { try etcd.only(source.machine.etcdEndpoint).checkAccess() }
        }
        try target.write(name, to: Self.startedMember)
    }

    /// Makes etcd expect this member, and returns all members as `NAME=URL`. The predecessor goes first, since a majority of four
    /// members would need one of the two that do not run.
    private func register() throws -> [String] {
        let (peer, before) = try findMajority()
        for predecessor in predecessors(among: before) {
            // Another installation may have changed the members since this one has chosen its action.
            try checkRemoval(of: predecessor)
            try peer.remove(predecessor)
        }
        if try !peer.membersOfMajority().contains(where: { $0.peerURLs.contains(peerURL) }) {
            try peer.addMember(peerURL: peerURL)
        }
        return try peer.membersOfMajority().flatMap { member in
            member.peerURLs.map { "\($0 == peerURL ? name : member.name)=\($0)" }
        }
    }

    private func startWithoutData(members: [String], state: String) throws {
        let settings = "ETCD_INITIAL_CLUSTER=\(members.joined(separator: ","))\nETCD_INITIAL_CLUSTER_STATE=\(state)\n"
        try MachinePaths.installation.write(settings, to: Self.firstStartSettings)
        defer { try? MachinePaths.installation.remove(Self.firstStartSettings) }
        try service.start()
        try waitForMember {
            guard hasData else { throw SetupError("it has written nothing to \(data.path)") }
        }
    }

    private func waitForMember(_ check: () throws -> Void) throws {
        do {
            try retry(for: timeout, check)
        } catch {
            throw SetupError("the member of etcd does not start: \(error). 'journalctl -u martlet-etcd' says why")
        }
    }

    /// Without data, etcd asks the other members of `ETCD_INITIAL_CLUSTER` for its id. There are none here, so it ends.
    private var serviceSettings: String {
        let certificate = target[ClusterDirectory.memberCertificate]
        let authority = target[EtcdAccess.authority]
        return """
            # 'martlet machine install' writes this file. Your own settings belong in /etc/default/martlet-etcd.
            ETCD_NAME=\(name)
            ETCD_DATA_DIR=\(data.path)
            ETCD_LISTEN_CLIENT_URLS=https://0.0.0.0:\(ClusterInventory.Machine.etcdClientPort)
            ETCD_LISTEN_PEER_URLS=https://0.0.0.0:\(ClusterInventory.Machine.etcdPeerPort)
            ETCD_ADVERTISE_CLIENT_URLS=https://\(source.machine.etcdEndpoint)
            ETCD_INITIAL_ADVERTISE_PEER_URLS=\(peerURL)
            ETCD_INITIAL_CLUSTER=\(name)=\(peerURL)
            ETCD_INITIAL_CLUSTER_STATE=existing
            ETCD_INITIAL_CLUSTER_TOKEN=\(inventory.etcdToken)
            ETCD_PRE_VOTE=true
            ETCD_CERT_FILE=\(certificate)
            ETCD_KEY_FILE=\(certificate)
            ETCD_TRUSTED_CA_FILE=\(authority)
            ETCD_CLIENT_CERT_AUTH=true
            ETCD_PEER_CERT_FILE=\(certificate)
            ETCD_PEER_KEY_FILE=\(certificate)
            ETCD_PEER_TRUSTED_CA_FILE=\(authority)
            ETCD_PEER_CLIENT_CERT_AUTH=true

            """
    }
}
