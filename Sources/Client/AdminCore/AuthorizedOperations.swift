/// What a response says that the user may do with a resource (KIP-430). If it does not say, everything counts as allowed.
package struct AuthorizedOperations {
    /// Kafka's numbers. The brokers' `AclOperation` has all of them, in a module that clients do not compile.
    package enum Operation: Int32, CaseIterable {
        case read = 3
        case write = 4
        case delete = 6
        case alter = 7
    }

    private static let omitted = Int32.min

    private let bits: Int32

    /// - Parameter bits: the response's field, which has one bit for each operation.
    package init(_ bits: Int32) { self.bits = bits }

    package func allows(_ operation: Operation) -> Bool {
        bits == Self.omitted || bits & (1 << operation.rawValue) != 0
    }
}
