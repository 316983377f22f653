import MartletBytes

/// A number that a run of a broker has stored in its log directories, and then in etcd. A directory with a lower one was set back.
///
/// The runs that a directory lists show a snapshot from an earlier run. A snapshot from the last run would look like a crash:
///
/// 1. A broker has run for a month. Its disk is snapshotted on Monday, and set back after the cluster has stopped on Friday.
/// 2. It is still eligible, and the other replicas stay away. So it is elected, and they truncate four days of records.
struct WriteMark: Sendable {
    let incarnationID: UUID
    /// Rises during a run.
    let number: Int64
    /// The directories in which the mark is durable.
    var directories: [UUID] = []

    /// The key in etcd. It has no lease.
    ///
    /// - Parameter prefix: that of the cluster.
    static func key(of node: NodeID, under prefix: String) -> String { "\(prefix)write-mark/\(node.rawValue)" }

    /// One word, so that it can be a line of `broker-incarnations` which earlier versions skip.
    var text: String {
        (["mark", "\(incarnationID)", "\(number)"] + directories.map(\.description)).joined(separator: ":")
    }

    /// The directories that have lost this mark.
    ///
    /// - Parameter found: the marks that the directories have now, by their ids.
    func directoriesSetBack(given found: [UUID: WriteMark]) -> [UUID] {
        directories.filter { id in
            guard let own = found[id], own.incarnationID == incarnationID else { return true }
            return own.number < number
        }
    }
}

extension WriteMark {
    /// Returns nil if the text is no mark.
    init?(_ text: some StringProtocol) {
        let parts = text.split(separator: ":").map { String($0) }
        guard parts.count >= 3, parts[0] == "mark", let incarnationID = UUID(parts[1]), let number = Int64(parts[2])
        else { return nil }
        self.init(incarnationID: incarnationID, number: number, directories: parts.dropFirst(3).compactMap { UUID($0) })
    }
}
