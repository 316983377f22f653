/// The name of a member of the cluster's own etcd: `TOKEN-NODE-GENERATION`.
///
/// From the names of the running members, an installation can tell a former etcd, and a folder that is outdated.
struct EtcdMemberName: CustomStringConvertible {
    let token: String
    let nodeID: Int
    let generation: Int

    var description: String { "\(token)-\(nodeID)-\(generation)" }
}

extension EtcdMemberName {
    /// Returns nil for any other name, such as the empty one of a member that has never run.
    init?(_ text: String) {
        let parts = text.split(separator: "-")
        guard parts.count == 3, let nodeID = Int(parts[1]), let generation = Int(parts[2]) else { return nil }
        self.init(token: String(parts[0]), nodeID: nodeID, generation: generation)
    }
}
