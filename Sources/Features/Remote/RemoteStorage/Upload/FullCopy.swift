import MartletLogStorage
import MartletMetadata

/// Uploads a whole log from the disk, as extents in objects of their own.
///
/// Compaction is paused for the whole copy. Otherwise:
///
/// 1. The first segment is uploaded, with a value for some key.
/// 2. Compaction removes that value, and later the key's tombstone from the last segment.
/// 3. The last segment is uploaded. A restore brings the deleted value back.
final class FullCopy {
    private let partition: LedPartition
    private let logs: any LeaderLogs
    private let writer: ObjectWriter
    private var extents: [ManifestEntry] = []
    private var summary = LogSummary()

    init(of partition: LedPartition, logs: any LeaderLogs, writer: ObjectWriter) {
        self.partition = partition
        self.logs = logs
        self.writer = writer
    }

    func run(completion: @escaping RemoteCompletion<Rewrite>) {
        let resume: RemoteCompletion<Rewrite> = { [self] uploaded in
            logs.resumeCompaction(of: partition, isCopied: (try? uploaded.get()) != nil) { resumed in
                completion(uploaded.flatMap { rewrite in resumed.map { rewrite } })
            }
        }
        logs.pauseCompaction(
            of: partition, completion: orFail(resume) { [self] in readNext(of: $0, completion: resume) })
    }

    private func readNext(of state: PartitionCut, completion: @escaping RemoteCompletion<Rewrite>) {
        let rest = (extents.last?.offsets.upperBound ?? state.offsets.lowerBound)..<state.offsets.upperBound
        guard !rest.isEmpty else {
            let rewrite = Rewrite(
                partition: partition, store: writer.store, round: writer.round, extents: extents, copied: state,
                summary: summary)
            return completion(.success(rewrite))
        }
        let read = orFail(completion) { [self] (content: ExtentContent?) in
            guard let content else { return completion(.failure(.other("its log ends with a gap"))) }
            write(content, completion: orFail(completion) { [self] in readNext(of: state, completion: completion) })
        }
        logs.readExtent(of: partition, offsets: rest, completion: read)
    }

    private func write(_ content: ExtentContent, completion: @escaping RemoteCompletion<Void>) {
        var content = content
        content.summarize(into: &summary, now: writer.bucket.environment.wallTime)
        writer.write(content.payload) { [self, content] result in
            completion(result.map { extents.append(content.entry(.extent, at: $0)) })
        }
    }
}
