import MartletBytes
import MartletMetadata
import MartletObjectStorage

/// The first object of a store. A broker writes nothing into a bucket that lacks both it and the store's points, because that is another bucket.
public struct StoreIdentity: Sendable, Equatable {
    public let id: StoreID
    /// Empty for the store of a restored cluster, which had no id yet. Its restore points have it.
    public let clusterID: String
    /// Milliseconds since 1970.
    public let creationTime: Int64
    /// The store in which this one has placed a pin.
    public let lender: StoreID?

    var encoded: [UInt8] {
        ObjectFormat.identity.encode { writer in
            writer.write(id.rawValue)
            writer.writeField(clusterID)
            writer.writeVarlong(creationTime)
            writer.write(lender != nil)
            if let lender { writer.write(lender.rawValue) }
        }
    }

    static func decode(_ bytes: [UInt8], of key: ObjectKey) -> Result<StoreIdentity, RemoteError> {
        ObjectFormat.identity.decode(bytes, of: key) { cursor, _ in
            StoreIdentity(
                id: StoreID(try cursor.uint64()), clusterID: try cursor.field(),
                creationTime: try cursor.naturalNumber(),
                lender: try cursor.bool() ? StoreID(try cursor.uint64()) : nil)
        }
    }
}

extension StoreIdentity {
    /// Stands in for an identity that cannot be read.
    init(lost id: StoreID) { self.init(id: id, clusterID: "", creationTime: 0, lender: nil) }

    init(of store: RemoteStore, clusterID: String) {
        self.init(id: store.id, clusterID: clusterID, creationTime: store.creationTime, lender: store.lender)
    }
}
