import MartletAdminCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletPlainText
import MartletScrubbing
import MartletTextFormats

/// What a `ClusterVerification` has found so far.
package struct VerificationReport {
    /// The first response of each broker.
    private var baselines: [Int32: ManageScrubberResponse] = [:]
    /// The newest ones, with counters and repairs since the baseline.
    private var statuses: [ScrubberStatus] = []
    private var failures: [String] = []
    /// What was repaired in the bucket, or is still damaged there; nil unless a bucket was checked.
    private var bucketDamage: [ManageBackupResponse.BucketDamage]?
    private var successText = "all replicas are intact"

    /// - Parameter wasRead: whether its records were downloaded, and not only listed.
    mutating func addBucket(_ status: ManageBackupResponse, wasRead: Bool) {
        bucketDamage = status.damage
        successText =
            wasRead ? "all replicas and the bucket are intact" : "all replicas are intact, and no object is missing"
        if status.recoveringPartitions > 0 {
            let partitions = counted(status.recoveringPartitions, "partition")
            failures.append("the recovery of \(partitions) from the bucket has not ended: see 'martlet remote status'")
        }
    }

    mutating func addFailureOfBucket(reason: String) { failures.append("the bucket could not be checked: \(reason)") }

    mutating func addFailure(of broker: Int32, reason: String) {
        failures.append("broker \(broker) could not be checked: \(reason)")
    }

    mutating func update(_ newest: [ScrubberStatus]) {
        statuses = newest.map { status in
            let baseline = baselines[status.broker] ?? status.response
            baselines[status.broker] = baseline
            return ScrubberStatus(broker: status.broker, response: status.response.since(baseline))
        }
    }

    /// Why the verification is not complete, apart from unchecked replicas.
    private var problems: [String] {
        let incomplete = statuses.filter { $0.response.failedComparisons > 0 }
        return failures
            + incomplete.map {
                "broker \($0.broker) could not compare \(counted($0.response.failedComparisons, "replica")) with the others"
            }
    }

    private func has(_ kind: ReplicaFinding.Kind) -> Bool {
        statuses.contains { !$0.response.findings.of(kind).isEmpty }
    }

    private func total(_ figure: (ManageScrubberResponse) -> some BinaryInteger) -> Int64 {
        statuses.reduce(0) { $0 &+ Int64(figure($1.response)) }
    }

    private var repairedOffsets: Int64 {
        let inBucket = (bucketDamage ?? []).filter { $0.kind == .repaired }
        return inBucket.reduce(total(\.repairedOffsets)) { $0 &+ $1.endOffset &- $1.startOffset }
    }

    private var isDamaged: Bool {
        has(.damaged) || has(.different) || (bucketDamage ?? []).contains { $0.kind != .repaired }
    }

    /// Whether everything was checked, and no damage remains.
    package var isIntact: Bool { !isDamaged && !has(.unchecked) && problems.isEmpty }

    package var progressText: String {
        let replicas = "\(grouped(total(\.checkedReplicas))) of \(counted(total(\.totalReplicas), "replica"))"
        return "read \(replicas) (\(byteCountText(total(\.readBytes))))"
    }

    package var text: String {
        var lines = statuses.flatMap { status in
            status.response.findings.map { "\($0.kindName): broker \(status.broker), \($0.text)" }
        }
        lines += (bucketDamage ?? []).map { "\($0.kind): bucket, \($0.place) (\($0.object))" }
        lines += problems
        var summary = progressText
        if total(\.badFiles) > 0 { summary += ", found \(counted(total(\.badFiles), "bad file"))" }
        if repairedOffsets > 0 { summary += ", repaired \(counted(repairedOffsets, "offset"))" }
        let trouble = isDamaged ? "damage remains" : "not everything could be checked"
        lines.append("\(summary): \(isIntact ? successText : trouble)")
        return lines.map { "\($0.onOneLine)\n" }.joined()
    }

    package var json: JSON {
        JSON(members: [
            "intact": .bool(isIntact), "brokers": .array(statuses.map(\.json)),
            "bucket": bucketDamage.map { JSON.array($0.map(\.json)) } ?? JSON.null,
            "problems": .array(problems.map(JSON.string)),
        ])
    }
}

extension ManageScrubberResponse {
    /// Without what had happened before `baseline`, and without the `.cut` files, which a verification does not look for.
    fileprivate func since(_ baseline: Self) -> Self {
        var response = self
        for counter in [\Self.failedComparisons, \.badFiles, \.repairedRanges, \.repairedOffsets, \.repairedBytes] {
            response[keyPath: counter] = max(self[keyPath: counter] &- baseline[keyPath: counter], 0)
        }
        for old in baseline.findings.of(.repaired) + findings.of(.cutFile) {
            let index = response.findings.firstIndex { $0.kind == old.kind && $0.text == old.text }
            if let index { response.findings.remove(at: index) }
        }
        return response
    }
}
