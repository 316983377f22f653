import MartletBrokerCore
import MartletBytes
import MartletLogStorage
import MartletLogging
import MartletMetadata
import MartletPartitions
import MartletRemoteStorage
import MartletReplication
import MartletRuntime

/// The bucket, as the tiered partitions of one shard read it. The shard has the cache, and the worker does the downloads.
final class ShardRemoteLogs {
    /// The bytes that the caches of all shards have together, unless that leaves a shard less than `leastCapacity`.
    private static let totalCapacity = 256 << 20
    private static let leastCapacity = 32 << 20

    private unowned let service: RemoteStorageService
    private let loop: EventLoop
    private var log = LimitedLogger(Logger(label: "remote"), limit: 1)
    /// The downloads that have failed because objects are missing or corrupt.
    private(set) var damagedReads = 0

    private lazy var cache = BlockCache(
        capacity: max(Self.totalCapacity / service.view.context.shardCount, Self.leastCapacity),
        source: WorkerBlockSource(service: service), environment: EventLoopEnvironment(loop),
        report: { [weak self] in self?.handle($1, of: $0) })

    init(service: RemoteStorageService, loop: EventLoop) {
        self.service = service
        self.loop = loop
    }

    var cacheSize: Int { cache.size }

    private func handle(_ event: BlockCache.Event, of key: TopicIDPartition) {
        guard let hosted = service.topics.hosted(key.topicID, key.partition) else { return }
        switch event {
        case .wake:
            hosted.replica.consumers.downloadEnded()
            loop.requestTick()
        case .failed(let error):
            if error.isDamage { damagedReads += 1 }
            warn("records cannot be read from the bucket", of: hosted, because: error)
        }
    }

    /// Logs a failed read, and has its object repaired if that is damaged.
    private func warn(_ message: String, of hosted: HostedPartition, because error: RemoteError) {
        guard !service.hasEnded else { return }
        log.warning("\(message)", at: loop.now, metadata: ["partition": "\(hosted.id)", "error": "\(error)"])
        guard let object = DamagedObject(partition: hosted.key, error: error) else { return }
        service.callWorker { worker, reply in
            worker.suspect(object)
            reply(())
        } completion: { (_: Void?) in
        }
    }
}

extension ShardRemoteLogs: RemoteLogs {
    func block(at offset: Int64, of partition: HostedPartition, pointer: RemotePointer) -> RemoteBlockLookup {
        cache.block(at: offset, of: partition.key, pointer: pointer, localStartOffset: partition.log.localStartOffset)
    }

    func downloadBatches(
        at offset: Int64, of partition: HostedPartition, pointer: RemotePointer, completion: @escaping ([UInt8]) -> Void
    ) {
        service.callReader { reader, reply in
            reader.readBlock(at: offset, of: pointer, completion: reply)
        } completion: { [self] (result: Result<[UInt8], RemoteError>) in
            if case .failure(let error) = result {
                warn("a repair cannot read the bucket", of: partition, because: error)
            }
            completion((try? result.get()) ?? [])
        }
    }

    func downloadSummary(
        of partition: HostedPartition, at pointer: RemotePointer, completion: @escaping (LogSummary?) -> Void
    ) {
        service.callReader { reader, reply in
            reader.readSummary(at: pointer, completion: reply)
        } completion: { [self] (result: Result<LogSummary, RemoteError>) in
            if case .failure(let error) = result {
                warn("a replica cannot begin where the bucket ends", of: partition, because: error)
            }
            completion(try? result.get())
        }
    }

    func verify(
        _ offsets: Range<Int64>, of partition: HostedPartition, pointer: RemotePointer,
        completion: @escaping (Bool) -> Void
    ) {
        service.callReader { reader, reply in
            reader.verify(offsets, of: pointer, completion: reply)
        } completion: { [self] (result: Result<Void, RemoteError>) in
            guard case .failure(let error) = result else { return completion(true) }
            warn("segments stay on the disk, because the bucket's copy cannot be read", of: partition, because: error)
            completion(false)
        }
    }

    /// A search holds up its connection, so it ends after `searchTimeout` even if a request still hangs.
    func search(
        _ search: TimestampSearch, in pointer: RemotePointer, from start: Int64,
        completion: @escaping (Result<TimestampedOffset?, SearchFailure>) -> Void
    ) {
        var pending = Optional(completion)
        let timer = loop.schedule(after: RemoteLogReader.searchTimeout) {
            pending.take()?(.failure(SearchFailure()))
        }
        service.callReader { reader, reply in
            reader.search(search, in: pointer, from: start, completion: reply)
        } completion: { [loop] (result: Result<TimestampedOffset?, RemoteError>) in
            guard let completion = pending.take() else { return }
            loop.cancel(timer)
            completion(result.mapError { _ in SearchFailure() })
        }
    }
}

/// Passes the requests of a shard's cache to the worker's thread.
private final class WorkerBlockSource: BlockSource {
    private unowned let service: RemoteStorageService

    init(service: RemoteStorageService) { self.service = service }

    func listBlocks(
        of pointer: RemotePointer, from offset: Int64, completion: @escaping RemoteCompletion<[BlockLocation]>
    ) {
        service.callReader({ $0.listBlocks(of: pointer, from: offset, completion: $1) }, completion: completion)
    }

    func download(
        _ block: BlockLocation, of pointer: RemotePointer, completion: @escaping RemoteCompletion<RemoteBlock>
    ) {
        service.callReader({ $0.download(block, of: pointer, completion: $1) }, completion: completion)
    }
}

extension RemoteStorageService {
    fileprivate func callReader<Value: Sendable>(
        _ work: @escaping @Sendable (RemoteLogReader, _ reply: @escaping RemoteCompletion<Value>) -> Void,
        completion: @escaping RemoteCompletion<Value>
    ) {
        callWorker { worker, reply in
            work(worker.reader, reply)
        } completion: { (result: Result<Value, RemoteError>?) in
            completion(result ?? .failure(.other("the broker is stopping")))
        }
    }
}
