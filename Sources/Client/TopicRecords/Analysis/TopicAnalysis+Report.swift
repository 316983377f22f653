import MartletAdminCore
import MartletPlainText
import MartletTextFormats

extension TopicAnalysis {
    private var offsetCount: Int64 { partitions.values.sum(\.offsetCount) }
    private var scannedCount: Int64 { partitions.values.sum(\.scannedCount) }

    /// Whether only the newest part of the partitions is read.
    package var leavesOutOlderRecords: Bool { scannedCount &+ rest.count < offsetCount }

    /// What was read and what was left out, in a few sentences.
    package var coverageSummary: String {
        ([amountRead] + omissions).joined(separator: " ")
    }

    private var amountRead: String {
        let amount = "\(counted(records, "record")) (\(byteCountText(recordSizes.sum)))"
        let share = percentText(Double(scannedCount) / Double(max(offsetCount, 1)))
        if !rest.ranges.isEmpty { return "Read \(amount) so far, from \(share) of the offsets." }
        if leavesOutOlderRecords { return "Read \(amount): the newest \(share) of each partition." }
        return "Read \(amount): the whole of \(counted(partitions.count, "partition"))."
    }

    private var omissions: [String] {
        var sentences: [String] = []
        if hasReachedByteLimit, !rest.ranges.isEmpty {
            sentences.append("A sample ends after \(byteCountText(Self.maximumSampleBytes)).")
        }
        if !rest.unavailable.isEmpty {
            sentences.append("Partitions without a leader are left out: \(named(rest.unavailable.map { "\($0)" })).")
        }
        if heldBack > 0 { sentences.append("An open transaction holds back \(countedByOffsets(heldBack, "record")).") }
        if deleted > 0 {
            sentences.append("Deleted before they could be read: \(countedByOffsets(deleted, "record")).")
        }
        return sentences
    }
}

extension TopicAnalysis {
    /// - Parameter keyFormat: how the frequent keys are shown, as far as they fit it.
    package func json(keyFormat: BinaryFormat?) -> JSON {
        let skew = PartitionSkew(self)
        let sizes = JSON(members: ["key": keySizes.json, "value": valueSizes.json, "record": recordSizes.json])
        let partitionList = partitions.sorted { $0.key < $1.key }.map { $0.value.json(number: $0.key, skew: skew) }
        return JSON(members: [
            "topic": .string(rest.topic),
            "records": .integer(records),
            "bytes": .integer(recordSizes.sum),
            "nullKeys": .integer(nullKeys),
            "tombstones": .integer(tombstones),
            "keys": keysJSON(format: keyFormat),
            "sizes": sizes,
            "partitions": .array(partitionList),
            "skew": JSON(members: ["even": .bool(skew.isEven), "summary": .string(skew.summary)]),
            "coverage": coverageJSON,
        ])
    }

    private func keysJSON(format: BinaryFormat?) -> JSON {
        JSON(members: [
            "distinct": .integer(distinctKeys.count),
            "distinctIsExact": .bool(distinctKeys.isExact),
            "frequent": .array(frequentKeys.top.map { $0.json(format: format) }),
            "othersAtMost": .integer(frequentKeys.maximumCountOfOthers),
        ])
    }

    private var coverageJSON: JSON {
        JSON(members: [
            "offsets": .integer(offsetCount),
            "scanned": .integer(scannedCount),
            "remaining": .integer(rest.count),
            "deleted": .integer(deleted),
            "heldBack": .integer(heldBack),
            "unavailable": .array(rest.unavailable.map { .integer($0) }),
            "summary": .string(coverageSummary),
        ])
    }
}

extension TopicAnalysis.Partition {
    fileprivate func json(number: Int32, skew: PartitionSkew) -> JSON {
        JSON(members: [
            "partition": .integer(number),
            "offsets": .integer(offsetCount),
            "from": .integer(scanned.lowerBound),
            "to": .integer(scanned.upperBound),
            "records": .integer(records),
            "bytes": .integer(bytes),
            "recordShare": .fraction(skew.records?.share(of: number)),
            "byteShare": .fraction(skew.bytes?.share(of: number)),
        ])
    }
}

extension FrequentKeys.Counter {
    /// The kept part of the key as text; nil if it is not UTF-8.
    package var text: String? {
        // The prefix of a long key may end inside a character, which has at most four bytes.
        let droppable = prefix.count < keySize ? 3 : 0
        return (0...droppable).lazy.compactMap { String(validating: prefix.dropLast($0), as: UTF8.self) }.first
    }

    /// Returns nil without a format, or if the key does not fit it.
    package func decoded(as format: BinaryFormat?) -> JSON? { prefix.withUnsafeBytes { format?.decode($0) } }

    fileprivate func json(format: BinaryFormat?) -> JSON {
        let decoded = decoded(as: format)
        let readable = decoded ?? text.map(JSON.string)
        let formatName = decoded == nil ? nil : format?.rawValue
        return JSON(members: [
            "key": readable,
            "keyFormat": formatName.map(JSON.string),
            "keyBase64": readable == nil ? .string(Base64.encode(prefix)) : nil,
            "truncated": .bool(prefix.count < keySize),
            "records": .integer(count),
            "recordsAtMost": .integer(maximumCount),
            "partition": .nullable(isInOnePartition ? partition : nil),
            "example": JSON(members: ["partition": .integer(partition), "offset": .integer(offset)]),
        ])
    }
}

extension SizeHistogram {
    fileprivate var json: JSON {
        guard count > 0 else { return .null }
        return JSON(members: [
            "min": .integer(minimum),
            "mean": .integer(mean),
            "p50": .integer(percentile(50)),
            "p90": .integer(percentile(90)),
            "p99": .integer(percentile(99)),
            "max": .integer(maximum),
        ])
    }
}

extension JSON {
    /// A number from 0 to 1 with four decimals, or null.
    fileprivate static func fraction(_ value: Double?) -> JSON {
        guard let value else { return .null }
        return .number("\((value * 10_000).rounded() / 10_000)")
    }
}
