import MartletKafkaMessages
import MartletPlainText

/// Checks of the backup in an object store.
extension Diagnosis {
    mutating func examineBackup(_ status: ManageBackupResponse) {
        switch status.kind {
        case nil: return
        case .notConfigured: return observe("backup", "not configured")
        case .disabled:
            observe("backup", "disabled")
            return find(
                .warning, "backup.disabled", "the backup is disabled, but the brokers still have martlet.remote.url",
                why: "No restore points are written.", fix: "remove that setting, or run: martlet remote enable")
        case .starting, .running: break
        }
        let age = status.completePointAgeMs
        observe(
            "backup", age < 0 ? "\(status.url), no complete restore point" : "\(status.url), \(Waiting.text(age)) old")
        if status.recoveringPartitions > 0 {
            find(
                .warning, "backup.recovering",
                "\(counted(status.recoveringPartitions, "partition")) must still recover from the bucket",
                why: "They do not serve until then.", fix: "martlet remote status --wait")
        }
        let lost = status.damage.filter { $0.kind == .lost }
        if let first = lost.first {
            let others = lost.count > 1 ? ", and \(lost.count - 1) more" : ""
            find(
                .error, "backup.lost", "neither the bucket nor a disk has some records: \(first.text)\(others)",
                why:
                    "Consumers stop at these offsets, and a restore lacks them. A trim also deletes the records before them.",
                fix: "put the objects back, or trim the topics past the offsets in: martlet remote status")
        }
        let reasons = status.problems.joined(separator: "; ")
        if !status.hasRecentPoint, age >= 0 || !reasons.isEmpty {
            let what =
                age < 0 ? "there is no complete restore point" : "the newest restore point is \(Waiting.text(age)) old"
            find(
                .error, "backup.stale", reasons.isEmpty ? what : "\(what): \(reasons)",
                why: age < 0 ? "Nothing can be restored yet." : "A restore would lose all records since then.",
                fix: "correct the cause, and run: martlet remote checkpoint")
        } else if !reasons.isEmpty {
            find(
                .warning, "backup.problem", "the backup has a problem: \(reasons)",
                why: "If it lasts, restore points grow old or lack records, or old objects are not deleted.",
                fix: "martlet remote status")
        }
    }
}

extension ManageBackupResponse {
    /// A few partial points in a row are normal while a broker restarts.
    private static let toleratedIntervals: Int64 = 5

    /// Whether there is a complete restore point that is at most a few intervals old.
    package var hasRecentPoint: Bool {
        completePointAgeMs >= 0 && completePointAgeMs / Self.toleratedIntervals <= intervalMs
    }
}
