/// A number that names one kind of thing, so that the compiler keeps numbers of different kinds apart.
public protocol Identifier: Hashable, Comparable, Sendable, CustomStringConvertible, ExpressibleByIntegerLiteral
where IntegerLiteralType: FixedWidthInteger & Sendable {
    var rawValue: IntegerLiteralType { get }
    init(_ rawValue: IntegerLiteralType)
}

extension Identifier {
    @inlinable public init(integerLiteral value: IntegerLiteralType) { self.init(value) }
    @inlinable public static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
    public var description: String { String(rawValue) }
}

/// A broker of the cluster: its `node.id`. Negative where the protocol means none, or a client.
public struct NodeID: Identifier {
    public typealias IntegerLiteralType = Int32
    public let rawValue: Int32
    @inlinable public init(_ rawValue: Int32) { self.rawValue = rawValue }
    /// No broker, as in the leader of a partition without one.
    public static let none: NodeID = -1
}

/// Counts the leaders that a partition has had; each election raises it (KIP-101). -1 where a client does not know it.
public struct LeaderEpoch: Identifier {
    public typealias IntegerLiteralType = Int32
    public let rawValue: Int32
    @inlinable public init(_ rawValue: Int32) { self.rawValue = rawValue }
    public static let unknown: LeaderEpoch = -1
    /// The epoch that the next election begins.
    @inlinable public var next: LeaderEpoch { LeaderEpoch(rawValue &+ 1) }
}

/// Tells the registrations of one broker apart: a later one has a larger epoch (KIP-631). -1 where there is none.
public struct BrokerEpoch: Identifier {
    public typealias IntegerLiteralType = Int64
    public let rawValue: Int64
    @inlinable public init(_ rawValue: Int64) { self.rawValue = rawValue }
    public static let unknown: BrokerEpoch = -1
}

/// The place of a shard among those of its broker, from 0.
public struct ShardIndex: Identifier {
    public typealias IntegerLiteralType = Int
    public let rawValue: Int
    @inlinable public init(_ rawValue: Int) { self.rawValue = rawValue }
}

/// The place of a log directory in `log.dirs`, from 0.
public struct DirectoryIndex: Identifier {
    public typealias IntegerLiteralType = Int
    public let rawValue: Int
    @inlinable public init(_ rawValue: Int) { self.rawValue = rawValue }
}
