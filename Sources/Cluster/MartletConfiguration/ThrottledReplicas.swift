/// The replicas of a topic whose replication is limited: `*`, or pairs of a partition and a broker.
public struct ThrottledReplicas: Sendable, Equatable {
    private struct Replica: Hashable {
        let partition: Int32
        let broker: Int32
    }

    public static let none = ThrottledReplicas([])

    private let areAll: Bool
    private let replicas: Set<Replica>

    /// - Parameter elements: a value that `AllowedValues.throttledReplicas` accepts.
    init(_ elements: [String]) {
        areAll = elements == ["*"]
        replicas = Set(
            elements.compactMap { element in
                let numbers = element.split(separator: ":").compactMap { Int32($0) }
                return numbers.count == 2 ? Replica(partition: numbers[0], broker: numbers[1]) : nil
            })
    }

    public func contains(partition: Int32, broker: Int32) -> Bool {
        areAll || !replicas.isEmpty && replicas.contains(Replica(partition: partition, broker: broker))
    }
}
