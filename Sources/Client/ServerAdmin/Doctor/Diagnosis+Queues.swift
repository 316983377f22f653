import MartletAdminCore
import MartletBytes
import MartletPlainText

/// Checks of share groups that do not get on.
extension Diagnosis {
    mutating func examineQueues(of cluster: ClusterFacts) {
        for queue in cluster.blockedQueues.sorted(by: { $0.group < $1.group }) { examine(queue) }
        for queue in cluster.stalledQueues.sorted(by: { $0.group < $1.group }) { examine(queue) }
        for queue in cluster.queueRetentions.sorted(by: { $0.group < $1.group }) { examineRetention(of: queue) }
    }

    private mutating func examine(_ queue: ClusterFacts.BlockedQueue) {
        let letters = counted(Int(queue.pendingCount), "dead letter")
        find(
            .error, "queue.blocked",
            "\(letters) of share group \(queue.group.printable) cannot be written: \(queue.problem.printable)",
            why: "Their records stay unfinished and cannot be redriven, and retention may delete them meanwhile.",
            fix: """
                start a worker, repair the dead-letter topic, or raise the quota, as the reason says; \
                if an author lacks a permission, grant it, or take the setting over with 'martlet config set --group'; \
                the brokers try again every second
                """)
    }

    private mutating func examine(_ queue: ClusterFacts.StalledQueue) {
        let group = queue.group.printable
        if let problem = queue.problems.first {
            let partitions = counted(queue.problems.count, "partition")
            find(
                .error, "queue.waiting", "share group \(group) waits in \(partitions): \(problem.printable)",
                why: "Later records of such a partition are not delivered, even if their own keys are free.",
                fix: """
                    see what blocks the keys with martlet group describe \(group), and redrive or skip dead records; \
                    more partitions allow more blocked keys
                    """)
        }
        if let first = queue.blockingRecords.first {
            let keys = counted(queue.blockingRecords.count, "key")
            find(
                .warning, "queue.keys", "dead records block \(keys) of share group \(group)",
                why: "The later records of these keys wait, and retention may delete them meanwhile.",
                fix: "martlet group redrive \(group) --execute, or martlet group skip \(group) \(first)")
        }
    }
}
