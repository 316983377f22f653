import CMartletSystem
import MartletBytes

/// Bytes that are stored as several values, since etcd takes at most 1.5 MiB in a request.
struct StoredParts: Sendable, Equatable {
    /// etcd takes 128 conditions in a transaction.
    private static let mostConditions = 120

    var count: Int
    var size: Int
    /// The CRC-32C of all bytes.
    var checksum: UInt32

    /// - Parameter partSize: the size of each part but the last, in bytes.
    init(of bytes: [UInt8], partSize: Int) {
        count = (bytes.count + partSize - 1) / partSize
        size = bytes.count
        checksum = StoredParts.checksum(bytes)
    }

    func key(_ index: Int, under prefix: String) -> String { "\(prefix)\(index)" }

    /// Conditions for the transaction that names the parts: etcd may have been restored since they were stored.
    func arePresent(under prefix: String) -> [EtcdTransaction.Condition] {
        (0..<count).suffix(StoredParts.mostConditions).map { .present(key: key($0, under: prefix)) }
    }

    func matches(_ bytes: [UInt8]) -> Bool { bytes.count == size && StoredParts.checksum(bytes) == checksum }

    static func checksum(_ bytes: [UInt8]) -> UInt32 {
        bytes.withUnsafeBytes { martlet_crc32c(0, $0.baseAddress, $0.count) }
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(UInt32(count))
        writer.write(UInt32(size))
        writer.write(checksum)
    }

    init(from cursor: inout ByteCursor) throws(DecodeError) {
        count = Int(try cursor.uint32())
        size = Int(try cursor.uint32())
        checksum = try cursor.uint32()
    }
}
