import MartletBytes
import MartletObjectStorage
import MartletRecords

/// The frame of everything but records: a signature of four letters, a version, the fields, and a CRC-32C of all that.
struct ObjectFormat {
    static let identity = ObjectFormat(signature: "MRTI", version: 0)
    static let manifest = ObjectFormat(signature: "MRTM", version: 2)
    /// It has the fields of version 2, and `Manifest.isDeletionOnDisableApplied`.
    static let manifestAfterDisable = ObjectFormat(signature: "MRTM", version: 3)
    static let manifestAtLevelZero = ObjectFormat(signature: "MRTM", version: 1)
    static let point = ObjectFormat(signature: "MRTP", version: 1)
    static let pointWithoutDefaults = ObjectFormat(signature: "MRTP", version: 0)

    let signature: String
    /// The version that is written. All earlier ones can be read.
    let version: UInt8

    func encode(_ fields: (inout ByteWriter) -> Void) -> [UInt8] {
        var writer = ByteWriter()
        writer.writeText(signature)
        writer.write(version)
        fields(&writer)
        let checksum = writer.withUnsafeBytes { CRC32C.of($0) }
        writer.write(checksum)
        return writer.bytes
    }

    /// Whether the bytes are a frame of any kind with the right checksum.
    static func isIntact(_ bytes: [UInt8]) -> Bool {
        bytes.withUnsafeBytes { memory in
            let content = UnsafeRawBufferPointer(rebasing: memory.dropLast(MemoryLayout<UInt32>.size))
            var trailer = ByteCursor(UnsafeRawBufferPointer(rebasing: memory[content.count...]))
            return !content.isEmpty && (try? trailer.uint32()) == CRC32C.of(content)
        }
    }

    /// - Parameters:
    ///   - key: for errors.
    ///   - fields: reads the fields of a version.
    func decode<Value>(
        _ bytes: [UInt8], of key: ObjectKey, _ fields: (inout ByteCursor, _ version: UInt8) throws -> Value
    ) -> Result<Value, RemoteError> {
        bytes.withUnsafeBytes { memory in
            let content = UnsafeRawBufferPointer(rebasing: memory.dropLast(MemoryLayout<UInt32>.size))
            guard content.starts(with: signature.utf8), Self.isIntact(bytes) else {
                return .failure(.damaged(key, reason: "is corrupt"))
            }
            do {
                var cursor = ByteCursor(content)
                try cursor.skip(signature.utf8.count)
                let storedVersion = try cursor.uint8()
                guard storedVersion <= version else { throw DecodeError.unsupportedVersion }
                let value = try fields(&cursor, storedVersion)
                guard cursor.remaining == 0 else { throw DecodeError.invalidLength }
                return .success(value)
            } catch {
                // The checksum is right, so this is no damage, and nothing may be concluded from it.
                return .failure(.other("\(key) cannot be read, perhaps because a later version has written it"))
            }
        }
    }
}

extension [UInt8] {
    /// The CRC-32C.
    var checksum: UInt32 { withUnsafeBytes { CRC32C.of($0) } }
}
