import MartletObjectStorage

/// An identity, a restore point and a pin are each stored twice, and either object is enough. The key of the *duplicate*
/// ends in `-duplicate`. Earlier versions ignore such keys, so they are written at every format level.
extension Bucket {
    func putTwice(_ bytes: [UInt8], at key: ObjectKey, completion: @escaping RemoteCompletion<Void>) {
        key.withDuplicate.forEach(limit: 2, { [self] in put(bytes, at: $0, completion: $1) }, completion: completion)
    }

    /// Reads an object, or its duplicate if it is damaged. If both are, the error is that of the first.
    func getEither(_ key: ObjectKey, completion: @escaping RemoteCompletion<[UInt8]>) {
        getIntact(key) { [self] first in
            guard first.isDamage else { return completion(first) }
            getIntact(key.duplicate) { second in completion(second.isDamage ? first : second) }
        }
    }

    /// Replaces a damaged object by its duplicate, or the other way round.
    ///
    /// - Parameter fallback: the content if both are damaged; with nil they stay as they are.
    func repairDuplicate(at key: ObjectKey, fallback: [UInt8]?, completion: @escaping RemoteCompletion<Void>) {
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
        key.withDuplicate.forEach(limit: 2, read, completion: compared)
    }

    /// Lists the last segments of the keys below a prefix, in any order. An object and its duplicate count as one.
    func listNames(below prefix: ObjectKey, completion: @escaping RemoteCompletion<[String]>) {
        list(below: prefix) { result in
            completion(result.map { objects in Set(objects.compactMap(\.key.originalName)).sorted() })
        }
    }

    private func getIntact(_ key: ObjectKey, completion: @escaping RemoteCompletion<[UInt8]>) {
        let read = orFail(completion) { (bytes: [UInt8]) in
            completion(ObjectFormat.isIntact(bytes) ? .success(bytes) : .failure(.damaged(key, reason: "is corrupt")))
        }
        get(key, completion: read)
    }
}

extension ObjectKey {
    private static let duplicateSuffix = "-duplicate"

    fileprivate var duplicate: ObjectKey { ObjectKey("\(self)\(Self.duplicateSuffix)") }

    /// This key, and that of the duplicate if such an object has one.
    var withDuplicate: [ObjectKey] { segments.dropLast().last == "data" ? [self] : [self, duplicate] }

    fileprivate var originalName: String? {
        segments.last.map { $0.hasSuffix(Self.duplicateSuffix) ? String($0.dropLast(Self.duplicateSuffix.count)) : $0 }
    }
}
