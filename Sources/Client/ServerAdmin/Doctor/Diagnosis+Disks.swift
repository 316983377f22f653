import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletPlainText

/// Checks of a broker's log directories, and of the logs in them.
extension Diagnosis {
    mutating func examineDisks(of node: ClusterFacts.Node) {
        examineDirectories(of: node)
        examineLogs(of: node)
        examineDamage(of: node)
    }

    private mutating func examineDirectories(of node: ClusterFacts.Node) {
        if let failure = node.directoryFailure, !node.hidesDirectories {
            find(
                .warning, "broker.directories", "\(failure)", why: "The broker's disks could not be checked.",
                fix: "martlet cluster --bootstrap \(node.endpoint)")
        }
        for directory in node.directories {
            let name = "\(directory.path) of broker \(node.id)"
            if let error = directory.error {
                find(
                    .error, "broker.directory.offline", "\(name) is out of use (\(error))",
                    why:
                        "After a disk error the broker does not serve the directory's partitions until it is restarted.",
                    fix: "see the broker's log and dmesg, repair the disk, and restart the broker")
            } else if let space = directory.space, space.total > 0, space.usable < space.total / 20 {
                find(
                    directory.isFull ? .error : .warning, "broker.directory.space",
                    "\(byteCountText(space.usable)) of \(byteCountText(space.total)) are free for \(name)",
                    why: "When the disk is full, producers are refused.",
                    fix: "make space there, or have topics keep less: martlet config set --topic NAME retention.ms=N")
            }
        }
    }

    private mutating func examineLogs(of node: ClusterFacts.Node) {
        guard node.closedLogs > 0 else { return }
        let full = node.directories.filter(\.isFull).map(\.path)
        let cause = full.isEmpty ? "" : ": no space in \(full.joined(separator: ", "))"
        find(
            .error, "broker.logs.closed",
            "\(grouped(node.closedLogs)) of \(counted(node.replicaCount, "log")) of broker \(node.id) are not open\(cause)",
            why: "Clients that write to or read these partitions get KAFKA_STORAGE_ERROR.",
            fix: full.isEmpty
                ? "see in the broker's log why they cannot be opened"
                : "make space there (martlet topic delete NAME): the broker opens them by itself within seconds")
    }

    private mutating func examineDamage(of node: ClusterFacts.Node) {
        let corrupt = node.directories.flatMap(\.corruptOffsets)
        if let first = corrupt.first {
            let places = corrupt.map { "\($0.partition) at \($0.offsets.text)" }
            find(
                .error, "broker.logs.corrupt", "broker \(node.id) has records that cannot be read: \(named(places))",
                why:
                    "They are damaged on its disk, and no other replica has sent them. Consumers that reach them get CORRUPT_MESSAGE and stop.",
                fix: """
                    move a group past them: martlet group reset-offsets GROUP --topic \(first.partition.topic):\
                    \(first.partition.partition) --to-offset \(first.offsets.upperBound &+ 1) --execute; then check the \
                    disk: dmesg, smartctl
                    """)
        }
        let uncleanable = node.directories.flatMap(\.uncleanable)
        if !uncleanable.isEmpty {
            find(
                .warning, "broker.logs.uncleanable",
                "broker \(node.id) does not compact \(named(uncleanable.map(\.description)))",
                why:
                    "Compaction found damage in these logs and leaves them unchanged, so they grow until the disk is full.",
                fix: "find the damage in the broker's log, then copy the readable records to a new topic")
        }
    }
}

extension DescribedLogDirectory {
    fileprivate var isFull: Bool { space.map { $0.usable < 64 << 20 } ?? false }
}

extension ClosedRange<Int64> {
    /// The offsets as readable text.
    fileprivate var text: String {
        lowerBound == upperBound ? "offset \(lowerBound)" : "offsets \(lowerBound) to \(upperBound)"
    }
}
