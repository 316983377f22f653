import MartletMetadata
import MartletObjectStorage

/// The keys of a store. They consist of ids and numbers, never of names that users have chosen.
enum BucketLayout {
    /// The identities of all stores, so that they can be listed without listing their contents.
    static let stores = ObjectKey("stores")

    static func identity(of store: StoreID) -> ObjectKey { ObjectKey("\(stores)/\(store)") }
    static func data(of store: StoreID) -> ObjectKey { ObjectKey("\(store)/data") }
    static func points(of store: StoreID) -> ObjectKey { ObjectKey("\(store)/points") }
    static func pins(of store: StoreID) -> ObjectKey { ObjectKey("\(store)/pins") }
    static func topicPins(of store: StoreID) -> ObjectKey { ObjectKey("\(store)/topic-pins") }

    static func point(_ name: PointName, of store: StoreID) -> ObjectKey { ObjectKey("\(points(of: store))/\(name)") }

    static func pin(of borrower: StoreID, in lender: StoreID) -> ObjectKey {
        ObjectKey("\(pins(of: lender))/\(borrower)")
    }
}

extension RemoteObjectID {
    /// `STORE/data/ROUND-RANDOM`
    public var key: ObjectKey { ObjectKey("\(BucketLayout.data(of: store))/\(name)") }

    /// `STORE/topic-pins/ROUND-RANDOM`, for `TopicRestore.pin`.
    var topicPinKey: ObjectKey { ObjectKey("\(BucketLayout.topicPins(of: store))/\(name)") }

    private var name: String { "\(round)-\(random.fixedWidthHexadecimal)" }

    /// Returns nil for a key that Martlet has not written.
    init?(_ key: ObjectKey) {
        let segments = key.segments
        guard segments.count == 3, let store = StoreID(text: segments[0]) else { return nil }
        self.init(name: segments[2], in: store)
        guard self.key == key else { return nil }
    }

    /// Reads the last segment of a key.
    init?(name: String, in store: StoreID) {
        let fields = name.split(separator: "-")
        guard fields.count == 2, let round = Int64(fields[0]), let random = UInt64(fields[1], radix: 16) else {
            return nil
        }
        self.init(store: store, round: round, random: random)
        guard self.name == name else { return nil }
    }
}
