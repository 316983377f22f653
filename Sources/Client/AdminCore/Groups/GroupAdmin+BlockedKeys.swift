import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletNetworking

/// Consecutive records of a partition, written like `jobs-0@17` or `jobs-0@17-42`.
package struct RecordRange: Equatable, CustomStringConvertible, Sendable {
    package let partition: TopicPartition
    package let offsets: ClosedRange<Int64>

    package init(partition: TopicPartition, offsets: ClosedRange<Int64>) {
        self.partition = partition
        self.offsets = offsets
    }

    /// Returns nil unless the text has one of the two forms.
    package init?(_ text: String) {
        let parts = text.split(separator: "@", omittingEmptySubsequences: false)
        guard parts.count == 2, let dash = parts[0].lastIndex(of: "-"), dash > parts[0].startIndex else { return nil }
        guard let index = Int32(parts[0][dash...].dropFirst()) else { return nil }
        let bounds = parts[1].split(separator: "-", omittingEmptySubsequences: false)
        guard bounds.count <= 2, let first = Int64(bounds[0]), let last = Int64(bounds[bounds.count - 1]) else {
            return nil
        }
        guard first <= last, last < .max else { return nil }
        partition = TopicPartition(topic: String(parts[0][..<dash]), partition: index)
        offsets = first...last
    }

    package var description: String {
        let first = "\(partition)@\(offsets.lowerBound)"
        return offsets.lowerBound == offsets.upperBound ? first : "\(first)-\(offsets.upperBound)"
    }
}

extension GroupAdmin {
    /// So many blocked keys of a group are read for a report, in the order of `BlockedKey.isListed(before:)`.
    package static let maximumShownKeys = 20
    /// So many bytes of each are kept.
    private static let maximumKeyBytes = 200

    /// Has a share group skip or get again one record. It needs READ on the group and on the topic.
    /// The record's dead letters stay open; `JobResolution` finishes them too.
    ///
    /// - Parameter completion: fails with INVALID_RECORD_STATE if the group does not read the partition, if a record to
    ///   deliver again is not in the log, or if a record to skip blocks no key.
    package func resolve(
        recordAt offset: Int64, of partition: TopicPartition, in group: String, by action: DeadRecordAction,
        completion: @escaping AdminCompletion<Void>
    ) {
        func send() {
            let topicID = client.metadata.topics[partition.topic]?.id ?? .zero
            let key = TopicIDPartition(topicID: topicID, partition: partition.partition)
            let member = SessionlessMember(client: client, group: group)
            member.acknowledge([offset: .resolution(action)], in: key) { errors in
                guard let error = errors[offset] else { return completion(.success(())) }
                guard action == .skip, error.code == .broker(.invalidRecordState) else {
                    return completion(.failure(error))
                }
                let message = "it blocks no key; martlet group describe lists the records that do"
                completion(.failure(ClientError(error.code, message)))
            }
        }
        let measured = orFail(completion) { (logs: OffsetRanges) in
            // A record that the log has lost can still block its key.
            guard action != .skip else { return send() }
            checkExists(at: offset, of: partition, in: logs, completion: orFail(completion) { (_: Void) in send() })
        }
        let described = orFail(completion) { (progress: [TopicPartition: ShareProgress]) in
            guard progress[partition] != nil else {
                let message = "there is no share group \(group) that reads \(partition)"
                return completion(.failure(ClientError(.broker(.invalidRecordState), message)))
            }
            client.bounds(of: [partition], completion: measured)
        }
        progress(ofShareGroup: group, completion: described)
    }

    /// Fails unless the log has a record. Its bounds are not enough, since compaction leaves gaps.
    private func checkExists(
        at offset: Int64, of partition: TopicPartition, in logs: OffsetRanges,
        completion: @escaping AdminCompletion<Void>
    ) {
        let absence = ClientError(.broker(.invalidRecordState), "the log has no such record")
        guard logs[partition]?.contains(offset) == true else { return completion(.failure(absence)) }
        var isFound = false
        let finished = orFail(completion) { (_: Void) in completion(isFound ? .success(()) : .failure(absence)) }
        client.readRecords(at: offset..<offset + 1, of: partition, visit: { _ in isFound = true }, completion: finished)
    }

    /// Adds the first blocked keys to the progress, from the records that block them. It leaves out what it cannot read.
    func readBlockedKeys(
        in shares: [TopicPartition: ShareProgress], completion: @escaping ([TopicPartition: ShareProgress]) -> Void
    ) {
        var wanted: [(partition: TopicPartition, index: Int, blocked: ShareProgress.BlockedKey)] = []
        for (partition, progress) in shares.sorted(by: { $0.key < $1.key }) {
            for (index, blocked) in (progress.details?.deferral?.blockedKeys ?? []).enumerated() {
                wanted.append((partition, index, blocked))
            }
        }
        wanted.sort { $0.blocked.isListed(before: $1.blocked) }
        wanted = Array(wanted.prefix(Self.maximumShownKeys))
        let keys = ResultCollector<[UInt8]?>(count: wanted.count) { [wanted] keys in
            var shares = shares
            for (place, key) in zip(wanted, keys) {
                shares[place.partition]?.details?.deferral?.blockedKeys[place.index].key = key
            }
            completion(shares)
        }
        for (index, place) in wanted.enumerated() {
            let offset = place.blocked.offset
            readKeys(at: offset..<offset + 1, of: place.partition) { keys.put($0[offset], at: index) }
        }
    }

    /// Reads the first bytes of the keys of some records, by offset. It leaves out what it cannot read.
    func readKeys(
        at offsets: Range<Int64>, of partition: TopicPartition, completion: @escaping ([Int64: [UInt8]]) -> Void
    ) {
        var keys: [Int64: [UInt8]] = [:]
        client.readRecords(at: offsets, of: partition) { record in
            keys[record.offset] = record.key.map { Array($0.prefix(Self.maximumKeyBytes)) }
        } completion: { _ in
            completion(keys)
        }
    }
}

extension Client {
    /// Reads a few records, also those of open and aborted transactions. It fails as a `RangeReader` does.
    package func readRecords(
        at offsets: Range<Int64>, of partition: TopicPartition, visit: @escaping (ConsumedRecord) -> Void,
        completion: @escaping AdminCompletion<Void>
    ) {
        func visitAndGoOn(_ record: ConsumedRecord, _: TopicPartition) -> Bool {
            visit(record)
            return true
        }
        RangeReader.read(
            [partition: .unverified(offsets)], client: self, isolationLevel: .readUncommitted, fetchBytes: 64 << 10,
            visit: visitAndGoOn, completion: completion)
    }
}

extension ShareProgress.BlockedKey {
    /// Dead records come first, since they need a person. Then come the keys with the most waiting records.
    package func isListed(before other: Self) -> Bool {
        if (reason == .dead) != (other.reason == .dead) { return reason == .dead }
        return waiting > other.waiting
    }
}
