import MartletBytes
import MartletRecords

/// The beginning of a frame. A frame is what one round writes and syncs; it begins on a block of its own, and zeros
/// fill its last one.
///
///     salt 8 | number 8 | first needed 8 | file 4 | position 4 | length 4 |
///     CRC-32C of the payload 4 | CRC-32C of all this 4
struct FrameHeader: Equatable {
    static let size = 44
    static let blockSize = 4096

    /// Random for each start of the broker. Clients do not know it, so their batches are never mistaken for a frame.
    var salt: UInt64
    /// Counts the frames since the start. A frame is written only when the one before is durable.
    var number: UInt64
    /// The writes of all frames before this one are durable in their segments.
    var firstNeeded: UInt64
    var place: FramePlace
    /// Bytes of entries that follow.
    var length: Int
    var checksum: UInt32

    /// Bytes that a frame with so many bytes of entries takes in its file.
    static func frameSize(payload: Int) -> Int { (size + payload + blockSize - 1) / blockSize * blockSize }

    func encode() -> Buffer {
        var writer = ByteWriter(capacity: FrameHeader.size)
        writer.write(salt)
        writer.write(number)
        writer.write(firstNeeded)
        writer.write(UInt32(place.file))
        writer.write(UInt32(place.position))
        writer.write(UInt32(length))
        writer.write(checksum)
        let own = writer.withUnsafeBytes { CRC32C.of($0) }
        writer.write(own)
        return writer.finish()
    }
}

extension FrameHeader {
    /// nil unless the bytes begin with a header that was written at this place with this salt.
    init?(_ bytes: UnsafeRawBufferPointer, at place: FramePlace, salt: UInt64) {
        var cursor = ByteCursor(bytes)
        do throws(DecodeError) {
            guard try cursor.uint64() == salt else { return nil }
            self.init(
                salt: salt, number: try cursor.uint64(), firstNeeded: try cursor.uint64(),
                place: FramePlace(file: Int(try cursor.uint32()), position: Int(try cursor.uint32())),
                length: Int(try cursor.uint32()), checksum: try cursor.uint32())
            let own = try cursor.uint32()
            guard own == CRC32C.of(UnsafeRawBufferPointer(rebasing: bytes[..<(FrameHeader.size - 4)])),
                self.place == place, firstNeeded <= number, number < .max
            else { return nil }
        } catch {
            return nil
        }
    }
}

/// Where a frame begins.
struct FramePlace: Equatable {
    /// The number in the name of the file.
    var file: Int
    var position: Int
}
