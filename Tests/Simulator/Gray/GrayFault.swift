import MartletRuntime

/// What is wrong with a broker that still runs, or with its network. Clients and etcd can always be reached.
enum GrayFault: CaseIterable {
    /// Each sync takes 200 ms longer.
    case slowSyncs
    case hangingSyncs
    /// One shard does not end its tick, as in a write to a frozen file system.
    case blockedShard
    case pause
    /// The broker is paused for 2 s in every 3.
    case stutter
    /// All packets between the broker and its peers are lost.
    case cutFromPeers
    case outgoingPacketsLost
    case incomingPacketsLost
    /// The peers refuse the broker's connections, but can connect to it.
    case refusedByPeers
    /// All packets between the broker and one peer are lost.
    case brokenLink
    case oneWayLink
    case refusedLink
    /// Packets between the broker and its peers take 100 ms in each direction. That does not make it sick.
    case distance

    static let sickening = allCases.filter { $0 != .distance }

    /// How long after its beginning the clients have to be served promptly again.
    var recoveryTime: Interval {
        switch self {
        case .hangingSyncs: .seconds(2)
        case .slowSyncs: .seconds(5)
        case .stutter: .seconds(10)
        default: .seconds(3)
        }
    }

    /// Whether the broker keeps up with its leaders, so that only a demotion takes it out of the in-sync replicas.
    var allowsReplication: Bool { self == .slowSyncs || self == .stutter }

    /// Whether the peer at the other end may be demoted instead.
    var concernsOneLink: Bool { self == .brokenLink || self == .oneWayLink || self == .refusedLink }
}

/// Begins and ends the `GrayFault`s of a site.
final class GrayFaultInjector {
    private static let syncDelay = Interval.milliseconds(200)
    private static let distantDelay = Interval.milliseconds(100)

    private let site: Site
    private let simulation: Simulation
    private var stuttering: (member: ClusterMember, since: MonotonicTime)?

    init(of site: Site, in simulation: Simulation) {
        self.site = site
        self.simulation = simulation
    }

    /// - Parameters:
    ///   - peer: the other end, for a fault of one link.
    ///   - shard: the one that `blockedShard` blocks.
    func begin(_ fault: GrayFault, on member: ClusterMember, peer: ClusterMember, shard: Int) {
        let peers = fault.concernsOneLink ? [peer] : site.members.filter { $0 !== member }
        func changeLinks(_ change: (inout NetworkFaults, _ own: SocketAddress, _ peer: SocketAddress) -> Void) {
            simulation.withNetworkFaults { faults in
                for peer in peers { change(&faults, member.address, peer.address) }
            }
        }
        switch fault {
        case .slowSyncs: member.diskTrouble = .slowSyncs(Self.syncDelay)
        case .hangingSyncs: member.diskTrouble = .hanging
        case .blockedShard: member.blockedShard = shard
        case .pause: member.isPaused = true
        case .stutter: stuttering = (member: member, since: simulation.now)
        case .cutFromPeers, .brokenLink:
            changeLinks { faults, own, peer in
                faults.cut(from: own, to: peer)
                faults.cut(from: peer, to: own)
            }
        case .outgoingPacketsLost, .oneWayLink: changeLinks { faults, own, peer in faults.cut(from: own, to: peer) }
        case .incomingPacketsLost: changeLinks { faults, own, peer in faults.cut(from: peer, to: own) }
        case .refusedByPeers, .refusedLink: changeLinks { faults, own, peer in faults.refuse(from: own, to: peer) }
        case .distance:
            changeLinks { faults, own, peer in
                faults.slowDown(from: own, to: peer, by: Self.distantDelay)
                faults.slowDown(from: peer, to: own, by: Self.distantDelay)
            }
        }
    }

    /// Pauses or resumes the broker that stutters. To be called after every step.
    func advance() {
        guard let stuttering else { return }
        stuttering.member.isPaused = (simulation.now - stuttering.since).milliseconds % 3_000 < 2_000
    }

    /// Ends all faults, and starts the brokers that have ended.
    func repair() throws {
        stuttering = nil
        simulation.withNetworkFaults { $0.restoreLinks() }
        try site.repair()
    }
}
