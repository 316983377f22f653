import MartletBrokerCore
import MartletBytes
import MartletEtcdGateway
import MartletEtcdStore
import MartletLogging
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// Brings the metadata of a broker that was alone into etcd, after its journal has ended. That may be repeated after a crash at
/// any moment: the log in etcd begins only once.
struct MetadataUpload {
    private static let pause = Interval.seconds(1)

    let founder: LogFounder
    private let files: [NewestEntryFile]
    let loop: EventLoop
    let jobs: PoolJobs
    private let notices: ClusterNotices

    init(
        context: BrokerContext, settings: ClusterSettings, etcd: any EtcdClient, id: ProposalID,
        loop: EventLoop,
        jobs: PoolJobs
    ) {
        founder = LogFounder(
            etcd, timers: EventLoopTimers(loop), random: ProcessRandomNumberGenerator(),
            prefix: settings.address.prefix,
            clusterID: context.identity.id, id: id)
        files = context.directories.map { NewestEntryFile(in: $0.path, context.partitions.fileSystem) }
        notices = ClusterNotices(context.status, address: "\(settings.address.name)")
        self.loop = loop
        self.jobs = jobs
    }

    /// - Parameters:
    ///   - image: the metadata at the end of the journal.
    ///   - completion: gets the newest entry in etcd when the next start will know it. That takes as long as etcd does not respond.
    func run(_ image: ClusterImage, completion: @escaping (Result<AppliedEntry, LogFounder.Problem>) -> Void) {
        founder.onAvailability = { [notices] in notices.handle($0.map { .unavailable($0) } ?? .availableAgain) }
        founder.found(with: image) { found in
            switch found {
            case .success(let entry): note(entry, at: image.formatLevel) { completion(found) }
            case .failure: completion(found)
            }
        }
    }

    /// Nothing may be proposed in etcd before: without the files, a start that finds no log there would begin it again.
    private func note(_ entry: AppliedEntry, at level: FormatLevel, completion: @escaping () -> Void) {
        jobs.run({ [files] in
            Result { for file in files { try file.write(entry, at: level) } }
        }) { written in
            guard case .failure(let error) = written else { return completion() }
            Logger(label: "controller").error(
                "the move of the metadata waits: a log directory cannot be written", metadata: ["error": "\(error)"])
            loop.schedule(after: MetadataUpload.pause) { note(entry, at: level, completion: completion) }
        }
    }
}
