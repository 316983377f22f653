import MartletBytes
import MartletLogStorage
import MartletMetadata
import MartletObjectStorage

@testable import MartletRemoteStorage

/// The objects of a backup. The first byte chooses a format, and the rest are its fields. The frame is added here.
enum BucketObjects {
    private static let key = BucketLayout.identity(of: StoreID(1))

    static func run(_ input: inout FuzzInput) {
        let choice = input.byte() % 6
        let fields = input.rest
        func framed(as format: ObjectFormat) -> [UInt8] { format.encode { $0.write(fields) } }
        switch choice {
        case 0: readManifest(framed(as: .manifestAtLevelZero))
        case 1: readManifest(framed(as: ObjectFormat(signature: ObjectFormat.manifest.signature, version: 0)))
        case 2: readPoint(framed(as: .point))
        case 3: readIdentity(framed(as: .identity))
        case 4: readManifest(framed(as: .manifest))
        default: readManifest(framed(as: .manifestAfterDisable))
        }
    }

    private static func readManifest(_ bytes: [UInt8]) {
        guard case .success(let manifest) = Manifest.decode(bytes, of: key) else { return }
        if let summary = manifest.summary {
            require(LogSummary.decode(summary.encoded)?.encoded == summary.encoded, "a summary changed")
            require(
                (try? Manifest.decode(manifest.encoded(at: .newest), of: key).get()) == manifest, "a manifest changed")
        }
        for entry in manifest.entries {
            _ = entry.abortsLocation
            for block in entry.blockLocations {
                let isInside = block.range.bytes.clamped(to: entry.location.bytes) == block.range.bytes
                require(isInside, "a block is outside its extent")
                require(block.offsets.clamped(to: entry.offsets) == block.offsets, "a block has foreign offsets")
            }
        }
    }

    private static func readPoint(_ bytes: [UInt8]) {
        guard case .success(let point) = RestorePoint.decode(bytes, of: key) else { return }
        let again = try? RestorePoint.decode(point.encoded, of: key).get()
        require(again?.encoded == point.encoded, "a restore point changed")
    }

    private static func readIdentity(_ bytes: [UInt8]) {
        guard case .success(let identity) = StoreIdentity.decode(bytes, of: key) else { return }
        require((try? StoreIdentity.decode(identity.encoded, of: key).get()) == identity, "an identity changed")
    }
}
