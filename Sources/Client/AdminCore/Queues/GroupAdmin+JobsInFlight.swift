import MartletBytes
import MartletKafkaClientCore
import MartletNetworking
import MartletTextFormats

extension ShareProgress {
    /// A record that a worker holds.
    package struct Job: Equatable, Sendable {
        package let offset: Int64
        package let lock: Lock
        /// Its first bytes; nil if the record has no key, or the user may not read it.
        package let key: [UInt8]?
    }
}

extension ShareProgress.Job: JSONRepresentable {
    package var json: JSON {
        JSON(members: [
            "offset": .integer(offset),
            "member": .string(lock.member),
            "attempt": .integer(lock.attempt),
            "remainingMs": .integer(lock.remainingMs),
            "key": .nullable(key.map { String(decoding: $0, as: UTF8.self) }),
        ])
    }
}

extension GroupAdmin {
    /// Consecutive records of one lock that a report lists.
    private struct ListedRecords {
        let partition: TopicPartition
        let lock: ShareProgress.Lock
        let offsets: Range<Int64>
    }

    /// So many jobs in flight are listed in the report on a group.
    private static let maximumListedJobs: Int64 = 20

    /// Adds the jobs whose locks end first to the progress, with their keys.
    func readJobsInFlight(
        in shares: [TopicPartition: ShareProgress], completion: @escaping ([TopicPartition: ShareProgress]) -> Void
    ) {
        let listed = Self.recordsToList(in: shares)
        let keys = ResultCollector<[Int64: [UInt8]]>(count: listed.count) { keys in
            var shares = shares
            for (records, keysByOffset) in zip(listed, keys) {
                let jobs = records.offsets.map {
                    ShareProgress.Job(offset: $0, lock: records.lock, key: keysByOffset[$0])
                }
                shares[records.partition]?.details?.jobs += jobs
            }
            completion(shares)
        }
        for (index, records) in listed.enumerated() {
            readKeys(at: records.offsets, of: records.partition) { keys.put($0, at: index) }
        }
    }

    private static func recordsToList(in shares: [TopicPartition: ShareProgress]) -> [ListedRecords] {
        var locks: [(partition: TopicPartition, lock: ShareProgress.Lock)] = []
        for (partition, progress) in shares.sorted(by: { $0.key < $1.key }) {
            for lock in progress.details?.locks ?? [] { locks.append((partition, lock)) }
        }
        locks.sort { $0.lock.ends(before: $1.lock) }
        var listed: [ListedRecords] = []
        var room = maximumListedJobs
        for (partition, lock) in locks where room > 0 {
            let first = lock.offsets.lowerBound
            guard first >= 0, lock.offsets.upperBound < .max else { continue }
            let count = min(lock.offsets.upperBound - first + 1, room)
            listed.append(ListedRecords(partition: partition, lock: lock, offsets: first..<first + count))
            room -= count
        }
        return listed
    }
}

extension ShareProgress.Lock {
    package func ends(before other: Self) -> Bool { remainingMs < other.remainingMs }
}
