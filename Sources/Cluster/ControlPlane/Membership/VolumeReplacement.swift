import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletController
import MartletFiles
import MartletKafkaConnections
import MartletLogStorage
import MartletLogging
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// Holds back the start of a broker whose log directories were all replaced by empty ones, until it can fetch each of its partitions
/// from a running leader. Until then the metadata is not changed, so the old directories can still be mounted.
///
/// The metadata does not prove that a leader runs: brokers that were replaced together have nobody left to fence them. So each
/// leader has to respond, which a broker does only after its registration.
final class VolumeReplacement {
    enum Outcome {
        case mayJoin
        /// The broker that has this id is running.
        case idTaken
    }

    static let waiting = """
        this broker's log directories are new, and it waits for partitions that no running broker leads. Start their other \
        replicas, or mount the old directories; martlet.log.dirs.accept.lost=true gives up the records that only they had \
        (docs/operate/CLUSTER.md)
        """
    private static let checkInterval = Interval.milliseconds(200)
    /// In checks. The first report leaves the other brokers time to respond.
    private static let firstReport = 5
    private static let reportInterval = 150
    private static let namedPartitions = 50

    private let context: BrokerContext
    private let loop: EventLoop
    private let follower: MetadataFollower
    private let securer: LinkSecurer
    private var links: [NodeID: PeerLink] = [:]
    private var checks = 0
    private var reported: [TopicPartition] = []

    init(context: BrokerContext, loop: EventLoop, follower: MetadataFollower) {
        self.context = context
        self.loop = loop
        self.follower = follower
        securer = LinkSecurer(context.interBroker.links, on: loop, pool: context.loginPool)
    }

    func wait(completion: @escaping (Outcome) -> Void) {
        guard let outcome = check(follower.image) else {
            loop.schedule(after: Self.checkInterval) { [self] in wait(completion: completion) }
            return
        }
        for link in links.values { link.close() }
        completion(outcome)
    }

    private func check(_ image: ClusterImage) -> Outcome? {
        links.connect(to: image.brokers.values.filter(\.isActive), listener: context.configuration.interBrokerListener)
        {
            PeerLink(
                to: $0, from: context.nodeID, in: context.identity, on: loop, securer, judged: { _ in },
                doubted: {})
        }
        for link in links.values { link.poll() }
        // With newer metadata than this broker's, a peer may have a registration that is not known here yet.
        let running = links.filter { id, link in
            link.currentView.map { $0.unfenced.contains(id) && $0.endOffset <= image.position.offset + 1 } ?? false
        }
        if running[context.nodeID] != nil { return .idTaken }
        checks += 1
        let awaited = image.partitions(of: context.nodeID) { running[$0] != nil }
        let hasWaited = checks >= Self.firstReport
        if awaited.isEmpty { return hasWaited || !image.isActive(context.nodeID) ? .mayJoin : nil }
        if hasWaited, awaited != reported || checks.isMultiple(of: Self.reportInterval) {
            reported = awaited
            let names = awaited.prefix(Self.namedPartitions).map { "\($0)" }.joined(separator: ",")
            Logger(label: "cluster").warning(
                Self.waiting, metadata: ["count": .init(awaited.count), "partitions": "\(names)"])
        }
        return nil
    }
}

/// A file that names the log directories which a new one replaces. After a crash between the formatting and the registration, it
/// tells the new directory from one that the broker had long ago, whose replicas may have records that were deleted since.
struct ReplacementMarker: Sendable {
    private let text: [UInt8]
    private let fileSystem: any FileSystem

    init(replacing ids: [UUID], _ fileSystem: any FileSystem) {
        text = CheckedText.encode(ids.map { "\($0)\n" }.joined())
        self.fileSystem = fileSystem
    }

    /// Whether a directory has never had records.
    func fits(_ directory: BrokerDirectory) -> Bool {
        directory.directory.isNew
            ? directory.partitions.isEmpty : (try? fileSystem.readAll(path(in: directory))) == text
    }

    func write(into directory: BrokerDirectory) throws(FileError) {
        try fileSystem.replace(path(in: directory), with: text, sync: true)
        try fileSystem.syncDirectory(directory.path)
    }

    private func path(in directory: BrokerDirectory) -> String { "\(directory.path)/replaced-directories" }
}
