import MartletMetadata
import MartletObjectStorage

/// Uploads new objects under the number of one round.
struct ObjectWriter {
    let bucket: Bucket
    let store: StoreID
    let round: Int64
    /// Set in a writer of manifests and pages, which get the duplicates of this level.
    var manifestLevel: FormatLevel?

    func forManifests(at level: FormatLevel) -> ObjectWriter {
        ObjectWriter(bucket: bucket, store: store, round: round, manifestLevel: level)
    }

    func makeID() -> RemoteObjectID {
        RemoteObjectID(store: store, round: round, random: bucket.environment.randomNumber())
    }

    /// Uploads bytes as an object of their own.
    func write(_ bytes: [UInt8], completion: @escaping RemoteCompletion<ObjectRange>) {
        let location = ObjectRange(object: makeID(), bytes: bytes.indices, checksum: bytes.checksum)
        put(bytes, as: location.object) { completion($0.map { location }) }
    }

    fileprivate func put(_ bytes: [UInt8], as object: RemoteObjectID, completion: @escaping RemoteCompletion<Void>) {
        let copies = manifestLevel.map { object.key.copies(at: $0).count } ?? 1
        bucket.uploadLimit.admit(bytes: bytes.count * copies) {
            guard let manifestLevel else { return bucket.put(bytes, at: object.key, completion: completion) }
            bucket.putWithDuplicate(bytes, at: object.key, level: manifestLevel, completion: completion)
        }
    }
}

/// Gathers small pieces of many partitions in shared objects, because requests cost more than bytes.
///
/// A location is known at once. Nothing may refer to it before all calls of this writer have succeeded.
final class PackWriter {
    private let writer: ObjectWriter
    private var object: RemoteObjectID
    private var bytes: [UInt8] = []

    init(_ writer: ObjectWriter) {
        self.writer = writer
        object = writer.makeID()
    }

    /// Adds a piece. If that fills the pack, `completion` waits for its upload, which bounds the memory.
    func add(_ piece: [UInt8], completion: @escaping RemoteCompletion<ObjectRange>) {
        let start = bytes.count
        bytes += piece
        let location = ObjectRange(object: object, bytes: start..<bytes.count, checksum: piece.checksum)
        guard bytes.count >= ExtentContent.smallLimit else { return completion(.success(location)) }
        flush { completion($0.map { location }) }
    }

    /// Uploads what has been added since the last upload.
    func flush(completion: @escaping RemoteCompletion<Void>) {
        guard !bytes.isEmpty else { return completion(.success(())) }
        let full = exchange(&object, with: writer.makeID())
        writer.put(exchange(&bytes, with: []), as: full, completion: completion)
    }
}
