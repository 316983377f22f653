import Admin
import Bytes
import KafkaClientCore
import KafkaMessages
import KafkaProtocol
import TextFormats

/// Chooses dead letters by their bytes: as the options of `RecordFilter` with these names.
package struct RedriveFilter: Hashable {
    private var key: String?
    private var text: String?
    private var headers: [String]

    package init(key: String? = nil, text: String? = nil, headers: [String] = []) {
        (self.key, self.text, self.headers) = (key, text, headers)
    }

    fileprivate init(_ json: JSON) {
        self.init(
            key: json["key"]?.stringValue, text: json["text"]?.stringValue,
            headers: json["header"]?.elements?.compactMap(\.stringValue) ?? [])
    }

    var compiled: RecordFilter {
        RecordFilter(
            key: key.map { Array($0.utf8) }, text: text, headers: headers, fields: [], offsets: nil, decoder: nil)
    }

    fileprivate func json(end: Int64) -> JSON {
        JSON(members: [
            "key": key.map(JSON.string), "text": text.map(JSON.string),
            "header": headers.isEmpty ? nil : .strings(headers), "end": .string("\(end)"),
        ])
    }
}

/// Which dead letters were sent back. It is stored as the offsets of the group `GROUP.redrive`: all letters before an offset are
/// passed, and its metadata says how far beyond it each filter has got.
final class RedriveProgress {
    /// The default of `offset.metadata.max.bytes`.
    private static let maximumMetadataBytes = 4_096

    private let client: Client
    private let group: String
    /// The empty filter has the offset itself.
    private var ends: [TopicPartition: [RedriveFilter: Int64]]

    private init(_ client: Client, _ group: String, _ offsets: [TopicPartition: GroupOffset]) {
        (self.client, self.group) = (client, group)
        ends = offsets.mapValues { offset in
            let rows = (try? JSON(Array(offset.metadata.utf8)))?.elements ?? []
            return Dictionary(
                rows.map { (RedriveFilter($0), $0["end"]?.stringValue.flatMap { Int64($0) } ?? 0) } + [
                    (RedriveFilter(), offset.offset)
                ]
            ) { $1 }
        }
    }

    static func load(of shareGroup: String, _ client: Client, completion: @escaping AdminCompletion<RedriveProgress>) {
        let group = redriveProgressGroup(of: shareGroup)
        client.committedOffsets(of: group) { completion($0.map { RedriveProgress(client, group, $0) }) }
    }

    var filters: [TopicPartition: [(filter: RecordFilter, end: Int64)]] {
        ends.mapValues { $0.map { ($0.compiled, $1) } }
    }

    func start(of partition: TopicPartition, _ filter: RedriveFilter) -> Int64 {
        max(ends[partition]?[filter] ?? 0, ends[partition]?[RedriveFilter()] ?? 0)
    }

    /// Stores that these letters are passed, after `work`. That is not begun unless the progress can be stored.
    func advance(
        _ scanned: OffsetRanges, _ filter: RedriveFilter, after work: @escaping (_ done: @escaping () -> Void) -> Void,
        completion: @escaping AdminCompletion<Void>
    ) {
        let before = offsets(of: scanned.keys)
        for (partition, range) in scanned {
            ends[partition, default: [:]][filter] = max(range.upperBound, start(of: partition, filter))
        }
        let after = offsets(of: scanned.keys)
        guard after.values.allSatisfy({ $0.metadata.utf8.count <= Self.maximumMetadataBytes }) else {
            return completion(
                .failure(
                    ClientError(
                        .broker(.invalidConfig),
                        "too many filters are remembered: redrive without one, or delete group \(group)")))
        }
        store(before, orFail(completion) { work { self.store(after, completion) } })
    }

    private func offsets(of partitions: some Sequence<TopicPartition>) -> [TopicPartition: GroupOffset] {
        partitions.reduce(into: [:]) { offsets, partition in
            let offset = start(of: partition, RedriveFilter())
            let beyond = JSON.array(ends[partition, default: [:]].filter { $1 > offset }.map { $0.json(end: $1) })
            offsets[partition] = GroupOffset(
                offset: offset, metadata: String(decoding: beyond.serialized, as: UTF8.self))
        }
    }

    private func store(_ offsets: [TopicPartition: GroupOffset], _ completion: @escaping AdminCompletion<Void>) {
        client.admin.groups.setOffsets(of: group, to: offsets) {
            completion($0.flatMap { $0.values.first { (try? $0.get()) == nil } ?? .success(()) })
        }
    }
}
