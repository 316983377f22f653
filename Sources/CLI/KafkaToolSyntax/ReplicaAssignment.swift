import MartletTextFormats

/// The value of the option `--replica-assignment` of `kafka-topics`.
package enum ReplicaAssignment {
    /// Reads `1:2,2:3`, in which commas separate the partitions and colons their brokers.
    ///
    /// - Returns: the brokers of each partition, by its index.
    /// - Throws: if an id is no number, a partition has a broker twice, or the partitions differ in their number of replicas.
    package static func replicas(in text: String) throws(ToolError) -> [[Int32]] {
        var partitions: [[Int32]] = []
        for list in pieces(of: text[...], between: ",") {
            var brokers: [Int32] = []
            for piece in pieces(of: list, between: ":") {
                guard let broker = Int32(String(piece).trimmed) else {
                    throw ToolError("For input string: \"\(piece)\"")
                }
                guard !brokers.contains(broker) else {
                    throw ToolError("Partition replica lists may not contain duplicate entries: \(broker)")
                }
                brokers.append(broker)
            }
            if let first = partitions.first, first.count != brokers.count {
                throw ToolError("Partition \(partitions.count) has different replication factor: \(brokers)")
            }
            partitions.append(brokers)
        }
        return partitions
    }

    private static func pieces(of text: Substring, between separator: Character) -> [Substring] {
        text.split(separator: separator, omittingEmptySubsequences: false).withoutEmptyEnd
    }
}

extension Array where Element: Collection {
    /// Without the empty pieces at the end, which Java's `split` drops. The first piece always stays.
    var withoutEmptyEnd: [Element] {
        var pieces = self
        while pieces.count > 1, pieces.last?.isEmpty == true { pieces.removeLast() }
        return pieces
    }
}
