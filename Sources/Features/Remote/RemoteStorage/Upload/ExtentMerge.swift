import MartletLogStorage
import MartletMetadata

/// Uploads the records of some entries again, as few extents in objects of their own. Each new extent takes the place of
/// whole old ones, so what is known of their transactions stays true.
///
/// The records come from the disk if it has exactly the same ones, which saves a request for each old extent. Otherwise they
/// come from the bucket: they may have been compacted since their upload, or have left the disk of a tiered partition.
final class ExtentMerge {
    private static let parallelDownloads = 8

    private let partition: LedPartition
    private let logs: any LeaderLogs
    private let writer: ObjectWriter
    private var merged: [ManifestEntry] = []

    init(of partition: LedPartition, logs: any LeaderLogs, writer: ObjectWriter) {
        self.partition = partition
        self.logs = logs
        self.writer = writer
    }

    private var bucket: Bucket { writer.bucket }

    /// - Parameter entries: one page, or extents that follow each other.
    func run(_ entries: [ManifestEntry], completion: @escaping RemoteCompletion<Rewrite>) {
        if let page = entries.first, page.kind == .page {
            return bucket.readExtents(
                ofPage: page, completion: orFail(completion) { [self] in run($0, completion: completion) })
        }
        Self.groups(of: entries).forEach(limit: 1, merge) { [self] result in
            let rewrite = Rewrite(partition: partition, store: writer.store, round: writer.round, extents: merged)
            completion(result.map { rewrite })
        }
    }

    private static func groups(of extents: [ManifestEntry]) -> [[ManifestEntry]] {
        var groups: [[ManifestEntry]] = []
        var room: Int64 = 0
        for extent in extents {
            if groups.isEmpty || extent.size > room {
                groups.append([])
                room = Int64(ExtentContent.largest)
            }
            groups[groups.count - 1].append(extent)
            room -= extent.size
        }
        return groups
    }

    private func merge(_ extents: [ManifestEntry], done: @escaping RemoteCompletion<Void>) {
        let listed = orFail(done) { [self] (lists: [[AbortedTransaction]]) in
            let read = orFail(done) { [self] (content: ExtentContent) in
                var content = content
                content.takePlace(of: extents, aborted: lists.joinedWithoutRepeats)
                writer.write(content.payload) { [self, content] result in
                    done(result.map { merged.append(content.entry(.extent, at: $0)) })
                }
            }
            readRecords(of: extents, completion: read)
        }
        extents.compactMap(\.abortsLocation).map(limit: Self.parallelDownloads, bucket.readAborts, completion: listed)
    }

    private func readRecords(of extents: [ManifestEntry], completion: @escaping RemoteCompletion<ExtentContent>) {
        let old = Manifest(entries: extents)
        guard let offsets = old.offsets else { preconditionFailure("a group has an extent") }
        logs.readExtent(of: partition, offsets: offsets, maximumBytes: Int(old.size)) { [self] result in
            if case .success(let content?) = result, content.offsets == offsets, !content.hasGaps {
                return completion(.success(content))
            }
            download(extents, offsets: offsets, completion: completion)
        }
    }

    private func download(
        _ extents: [ManifestEntry], offsets: Range<Int64>, completion: @escaping RemoteCompletion<ExtentContent>
    ) {
        let downloaded = orFail(completion) { (parts: [[UInt8]]) in
            let bytes = Array(parts.joined())
            guard let content = try? ExtentContent(bytes, wanted: offsets), content.offsets == offsets else {
                return completion(
                    .failure(.other("its extents from offset \(offsets.lowerBound) on do not fit together")))
            }
            completion(.success(content))
        }
        let get = { [bucket] (extent: ManifestEntry, done: @escaping RemoteCompletion<[UInt8]>) in
            bucket.getBatches(in: extent.offsets, at: extent.location, completion: done)
        }
        extents.map(limit: Self.parallelDownloads, get, completion: downloaded)
    }
}

extension [[AbortedTransaction]] {
    /// The lists of consecutive extents as one. Two lists overlap where a full copy has ended inside an extent.
    var joinedWithoutRepeats: [AbortedTransaction] {
        var all: [AbortedTransaction] = []
        for transaction in joined() where transaction.lastOffset > all.last?.lastOffset ?? -1 {
            all.append(transaction)
        }
        return all
    }
}
