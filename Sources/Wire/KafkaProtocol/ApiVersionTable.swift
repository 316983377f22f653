/// The requests of Kafka 4.3 with their versions, whether Martlet serves them or not, and Martlet's own.
public enum ApiVersionTable {
    public enum Listener: Sendable {
        case broker
        case controller
    }

    public struct Row: Sendable {
        public let key: ApiKey
        /// Kafka's name, `CreateTopics` for instance.
        public let name: String
        /// The stable versions.
        public let versions: ClosedRange<Int16>
        /// The first version with compact lengths and tagged fields; `Int16.max` if there is none.
        public let flexibleFrom: Int16
        /// The listeners that serve it.
        public let listeners: [Listener]

        init(
            _ key: ApiKey, _ name: String, _ versions: ClosedRange<Int16>, flexibleFrom: Int16, on listeners: [Listener]
        ) {
            self.key = key
            self.name = name
            self.versions = versions
            self.flexibleFrom = flexibleFrom
            self.listeners = listeners
        }

        /// The versions to put into an ApiVersions response. librdkafka takes a Produce that does not start at 0 for a
        /// broker without compression and sends uncompressed data from then on, so Kafka claims versions that it
        /// refuses.
        public var advertisedVersions: ClosedRange<Int16> {
            key == .produce ? 0...versions.upperBound : versions
        }
    }

    /// All rows by key.
    public static var all: [Row] { rows }

    private static let keyCount = Int(ApiKey.allCases.map(\.rawValue).max() ?? -1) + 1

    /// Positions in `rows` by key.
    private static let positions: [Int] = {
        var positions = [Int](repeating: -1, count: keyCount)
        for (position, row) in rows.enumerated() { positions[Int(row.key.rawValue)] = position }
        return positions
    }()

    /// `flexibleFrom` by key, because every request and every response needs it.
    static let flexibleFrom: [Int16] = {
        var versions = [Int16](repeating: .max, count: keyCount)
        for row in rows { versions[Int(row.key.rawValue)] = row.flexibleFrom }
        return versions
    }()

    static func position(of key: ApiKey) -> Int { positions[Int(key.rawValue)] }
    static func row(_ key: ApiKey) -> Row { rows[position(of: key)] }
}

extension ApiKey {
    /// Whether it is Martlet's, and not Kafka's.
    public var isOwn: Bool { rawValue >= 1_000 }

    /// The index of its row in `ApiVersionTable.all`, for tables without the gaps between the keys.
    public var position: Int { ApiVersionTable.position(of: self) }

    /// Its row in the version table.
    public var row: ApiVersionTable.Row { ApiVersionTable.row(self) }

    /// Kafka's name, `CreateTopics` for instance.
    public var name: String { row.name }

    /// Whether lengths are compact and structures end with tagged fields in `version`.
    public func isFlexible(_ version: Int16) -> Bool { version >= ApiVersionTable.flexibleFrom[Int(rawValue)] }

    /// The version of the header in front of a request.
    public func requestHeaderVersion(_ version: Int16) -> Int16 { isFlexible(version) ? 2 : 1 }

    /// The version of the header in front of a response. An ApiVersions response always has the oldest one, so that a
    /// client that guessed the version wrongly can read it.
    public func responseHeaderVersion(_ version: Int16) -> Int16 {
        self != .apiVersions && isFlexible(version) ? 1 : 0
    }
}
