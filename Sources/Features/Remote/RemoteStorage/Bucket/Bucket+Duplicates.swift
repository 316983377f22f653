import MartletMetadata
import MartletObjectStorage

/// From format level 2 on, each object without records is stored twice, and either object is enough. The key of the
/// *duplicate* ends in `-duplicate`. An earlier version would delete only the other one, and so leave a pin for ever.
extension Bucket {
    func putWithDuplicate(
        _ bytes: [UInt8], at key: ObjectKey, level: FormatLevel, completion: @escaping RemoteCompletion<Void>
    ) {
        key.copies(at: level).forEach(
            limit: 2, { [self] in put(bytes, at: $0, completion: $1) }, completion: completion)
    }

    func deleteWithDuplicates(_ keys: [ObjectKey], completion: @escaping RemoteCompletion<Void>) {
        delete(keys.flatMap { $0.copies(at: .newest) }, completion: completion)
    }

    /// Reads one frame of `ObjectFormat` from an object, or from its duplicate if it is damaged. If both are, the error is that
    /// of the first.
    ///
    /// - Parameter part: the frame's place in the object; nil for the whole object.
    func getEither(_ key: ObjectKey, part: ObjectRange? = nil, completion: @escaping RemoteCompletion<[UInt8]>) {
        getIntact(key, part: part) { [self] first in
            guard first.isDamage else { return completion(first) }
            getIntact(key.duplicate, part: part) { second in completion(second.isDamage ? first : second) }
        }
    }

    /// Replaces a damaged identity, point or pin by its duplicate, or the other way round.
    ///
    /// - Parameter fallback: the content if both are damaged; with nil they stay as they are.
    func repairDuplicate(
        at key: ObjectKey, fallback: [UInt8]?, level: FormatLevel, completion: @escaping RemoteCompletion<Void>
    ) {
        var content = fallback
        var damaged: [ObjectKey] = []
        let read = { [self] (key: ObjectKey, done: @escaping RemoteCompletion<Void>) in
            getIntact(key) { result in
                guard result.isDamage else { return done(result.map { content = $0 }) }
                damaged.append(key)
                done(.success(()))
            }
        }
        let compared = orFail(completion) { [self] in
            guard let content else { return completion(.success(())) }
            damaged.forEach(limit: 2, { [self] in put(content, at: $0, completion: $1) }, completion: completion)
        }
        key.copies(at: level).forEach(limit: 2, read, completion: compared)
    }

    /// Lists the last segments of the keys below a prefix, in any order. An object and its duplicate count as one.
    func listNames(below prefix: ObjectKey, completion: @escaping RemoteCompletion<[String]>) {
        list(below: prefix) { result in
            completion(result.map { objects in Set(objects.compactMap(\.key.original.segments.last)).sorted() })
        }
    }

    private func getIntact(_ key: ObjectKey, part: ObjectRange? = nil, completion: @escaping RemoteCompletion<[UInt8]>)
    {
        let read = orFail(completion) { (bytes: [UInt8]) in
            if let part { return completion(part.verify(bytes)) }
            completion(ObjectFormat.isIntact(bytes) ? .success(bytes) : .failure(.damaged(key, reason: "is corrupt")))
        }
        get(key, range: part?.bytes, completion: read)
    }
}

extension ObjectKey {
    private static let duplicateSuffix = "-duplicate"

    var duplicate: ObjectKey { ObjectKey("\(self)\(Self.duplicateSuffix)") }

    /// The key whose duplicate this one is, or else this key.
    var original: ObjectKey {
        guard description.hasSuffix(Self.duplicateSuffix) else { return self }
        return ObjectKey(validating: String(description.dropLast(Self.duplicateSuffix.count))) ?? self
    }

    /// The keys under which an object without records is stored.
    func copies(at level: FormatLevel) -> [ObjectKey] { level.hasDuplicateObjects ? [self, duplicate] : [self] }
}
