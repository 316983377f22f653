import MartletBrokerCore
import MartletBytes
import MartletController
import MartletEmbeddedStore
import MartletEtcdGateway
import MartletEtcdStore
import MartletFiles
import MartletKafkaProtocol
import MartletLogging
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// Turns the last broker of a cluster into one that is alone, while it serves: its metadata moves from etcd into a log directory.
///
/// | it is | until |
/// |---|---|
/// | a member | `begin` is called: `copying` |
/// | copying: changes of the metadata wait | a log directory has a copy, and etcd nothing any more: `settling`; else `a member` |
/// | settling | the broker uses its copy: `alone` |
/// | alone | – |
final class MigrationFromEtcd {
    private enum State {
        case member, copying, settling, alone
    }

    private static let pause = Interval.seconds(1)

    private let context: BrokerContext
    private let loop: EventLoop
    private let home: MetadataOpening.Home
    private let store: ClusterStore
    private let proposals: ProposalQueue
    private let shrunk: (EmbeddedLog) -> Void
    private let returning: ReturningLog
    private let replies: MoveReplies
    private let log = Logger(label: "cluster")
    private var state = State.member

    var isUnderWay: Bool { state == .copying || state == .settling }

    /// - Parameter shrunk: gets the log of the broker when it is alone.
    init(
        context: BrokerContext, loop: EventLoop, home: MetadataOpening.Home, store: ClusterStore,
        proposals: ProposalQueue, shrunk: @escaping (EmbeddedLog) -> Void
    ) {
        self.context = context
        self.loop = loop
        self.home = home
        self.store = store
        self.proposals = proposals
        self.shrunk = shrunk
        // A broker that was alone before has an ended journal in one of its directories.
        let former = try? context.directoriesWithMetadata().first
        returning = ReturningLog(into: former ?? context.directories[0], context)
        replies = MoveReplies(loop)
    }

    /// - Parameter reply: gets the reason if the broker is not alone.
    func begin(isDryRun: Bool, reply: @escaping MoveReplies.Reply) {
        switch state {
        case .alone: return reply(nil)
        case .copying, .settling: return replies.add(reply)
        case .member: break
        }
        if let problem = problem(with: proposals.follower.image) { return reply(problem) }
        if isDryRun { return reply(nil) }
        replies.add(reply)
        state = .copying
        // This comes after all changes that were requested before.
        proposals.add { [self] image in
            Decision(records: []) { [self] _ in
                if let problem = problem(with: proposals.follower.image) { return stay(problem) }
                home.log.hold()
                copy(proposals.follower.image, upTo: store.metadataLog.newestEntry)
            }
        }
    }

    /// Clients do not get to know the outcome any more.
    func stop() { replies.stop() }

    private func problem(with image: ClusterImage) -> ControllerError? {
        let others = image.brokers.keys.filter { $0 != context.nodeID }.sorted().map { "\($0)" }
        if others.isEmpty { return nil }
        return ControllerError(
            .invalidRequest,
            "the cluster has other brokers (\(others.joined(separator: ", "))): move their partitions away, stop them, and "
                + "remove them from the cluster")
    }

    private func copy(_ image: ClusterImage, upTo newest: AppliedEntry) {
        let now = loop.wallTime
        home.jobs.run({ [returning, address = store.address] in
            Result { try returning.write(image, from: address, now: now) }
        }) { [self] written in
            if case .failure(let error) = written {
                return stayAndGoOn(ControllerError(.kafkaStorageError, "the metadata cannot be copied: \(error)"))
            }
            let removal = LogRemoval(
                store.etcd, timers: EventLoopTimers(loop), random: ProcessRandomNumberGenerator(), prefix: store.prefix,
                clusterID: context.identity.id)
            removal.remove(upTo: newest) { [self] isGone in
                guard isGone else {
                    return stayAndGoOn(
                        ControllerError(.invalidRequest, "another broker has joined the cluster in the meantime"))
                }
                state = .settling
                store.close(now: now)
                settle()
            }
        }
    }

    private func stayAndGoOn(_ error: ControllerError) {
        home.jobs.run({ [returning] in try? returning.discard() }) { [self] _ in
            home.log.goOn(with: store.metadataLog)
            stay(error)
        }
    }

    private func stay(_ error: ControllerError) {
        log.warning("the metadata stays in etcd", metadata: ["reason": "\(error.message ?? "\(error.code)")"])
        state = .member
        replies.end(error)
    }

    /// Repeats everything until the disk takes it: the copy is all that there is.
    private func settle() {
        home.jobs.run({ [returning] in
            Result { () throws(FileError) in try returning.settle() }
        }) { [self] settled in
            if case .failure(let error) = settled { return again(error) { $0.settle() } }
            open()
        }
    }

    private func open() {
        EmbeddedLog.open(
            returning.metadata, on: context.partitions.fileSystem, mayBeNew: false, now: loop.wallTime,
            jobs: home.jobs
        ) { [self] opened in
            switch opened {
            case .failure(let error): again(error) { $0.open() }
            case .success(let journal):
                journal.follow(proposals.follower.receive) { [self] in
                    state = .alone
                    home.log.goOn(with: journal)
                    log.info("this broker is alone now: its metadata is in its own log directory")
                    shrunk(journal)
                    replies.end(nil)
                }
            }
        }
    }

    private func again(_ error: any Error, _ action: @escaping (MigrationFromEtcd) -> Void) {
        log.error("the metadata cannot be used yet: trying again", metadata: ["error": "\(error)"])
        loop.schedule(after: MigrationFromEtcd.pause) { [self] in action(self) }
    }
}
