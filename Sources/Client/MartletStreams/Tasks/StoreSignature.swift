import MartletClient

/// What a store's entries mean. It is an entry of the store, so a changed topology cannot read them with another meaning.
///
/// A serde is only a pair of closures. So the signature has a sample key, and what the key's serde has made of it.
struct StoreSignature {
    /// What a serde makes of a key's bytes. Both parts are nil if it cannot decode them.
    struct Reading: Equatable {
        /// The decoded key, encoded again.
        var bytes: [UInt8]?
        /// The decoded key, if it is text or a number. The serde `string` reads JSON's `"ann"` too, but with the quotes.
        var text: [UInt8]?
    }

    /// Describes the store's operator, its windows and its number of partitions.
    var shape: String
    /// A key of the store. It is replaced after its deletion, so that it does not stay in the changelog.
    var sample: [UInt8]
    var reading: Reading

    var entry: Entry {
        var bytes: [UInt8] = []
        for field in [Array(shape.utf8), sample, reading.bytes, reading.text] { bytes.append(field: field) }
        return Entry(value: bytes)
    }
}

extension StoreSignature {
    init(entry: Entry) throws(StreamsError) {
        var reader = StoreReader(entry.value)
        shape = String(decoding: try reader.field() ?? [], as: UTF8.self)
        sample = try reader.field() ?? []
        reading = Reading(bytes: try reader.field(), text: try reader.field())
    }
}

/// What an operator says about its store.
struct StoreMeaning {
    /// Completes "the store has". It is stored and compared, so its words must stay as they are.
    let shape: String
    /// Decodes an application's key, and encodes it again.
    let reread: ([UInt8]) async throws -> StoreSignature.Reading
    /// Whether the operator could have written an entry. Stores of earlier versions have no signature, but their due times
    /// show their windows.
    var fits: (_ key: [UInt8], Entry) throws -> Bool = { _, _ in true }
}

/// Compares one partition of a store with its signature, and keeps that up to date.
final class SignatureKeeper {
    /// So many keys are checked beside the sample. A change may affect only some, such as those with an optional field.
    private static let checkedKeys = 200

    /// Whether `verify` has found neither a signature nor a key, so that only other partitions can show a change.
    private(set) var isBlank = false

    private let name: String
    private let meaning: StoreMeaning
    private let shape: String
    private let partitionCount: Int
    private let store: PartitionStore
    /// A key of a store that has no signature yet.
    private var unsignedKey: [UInt8]?

    init(name: String, meaning: StoreMeaning, partitionCount: Int, store: PartitionStore) {
        self.name = name
        self.meaning = meaning
        shape = "\(meaning.shape) in \(partitionCount) partitions"
        self.partitionCount = partitionCount
        self.store = store
    }

    /// Those of the store's changelog, without this one.
    var otherPartitions: [TopicPartition] {
        (0..<partitionCount).map { TopicPartition(store.partition.topic, $0) }.filter { $0 != store.partition }
    }

    /// Call it after the restoration.
    ///
    /// - Throws: `incompatibleTopic` if the entries were written with another meaning.
    func verify() async throws {
        guard let entry = try store.committedEntry(for: StoreKey.signature) else {
            unsignedKey = try await verifyEntries(limit: .max)
            isBlank = unsignedKey == nil
            return
        }
        let signature = try StoreSignature(entry: entry)
        try await verify(signature)
        let key = try StoreKey.parse(signature.sample).key
        // A table never decodes its keys, so its serde may be unable to.
        if signature.reading.bytes == key { _ = try await verifyEntries(limit: Self.checkedKeys) }
    }

    /// - Parameter signature: that of any partition of the store.
    /// - Throws: `incompatibleTopic` if it has another meaning.
    func verify(_ signature: StoreSignature) async throws {
        guard signature.shape == shape else { throw refusal("has \(signature.shape), but now it would have \(shape)") }
        guard try await reading(of: StoreKey.parse(signature.sample).key) == signature.reading else {
            throw changedKeys
        }
    }

    /// Writes the signature if the store has none, or if its sample is deleted. Call it before a commit.
    func update() async throws {
        guard store.hasUncommittedChanges || unsignedKey != nil else { return }
        let slot = try store.slot(for: StoreKey.signature)
        if let signature = try slot.current.map(StoreSignature.init(entry:)) {
            unsignedKey = nil
            if try store.slot(for: signature.sample).current != nil { return }
        }
        guard let sample = store.recentKey ?? unsignedKey else { return }
        let signature = StoreSignature(
            shape: shape, sample: sample, reading: try await reading(of: StoreKey.parse(sample).key))
        // With a key of nearly a megabyte, the signature has to wait for another one.
        guard signature.entry.value.count < store.changelog.maximumRecordBytes else { return }
        try store.write(signature.entry, to: slot)
    }

    /// Returns one of the keys; nil if there are none.
    private func verifyEntries(limit: Int) async throws -> [UInt8]? {
        var verified: [UInt8]?
        var last: [UInt8] = []
        var count = 0
        try store.save(emptyingCache: false)
        while count < limit {
            let page = try store.savedEntries(after: last, limit: Self.checkedKeys)
            for (storeKey, entry) in page where StoreKey.hasApplicationKey(storeKey) {
                guard try meaning.fits(storeKey, entry) else { throw refusal("has other entries than \(shape)") }
                let key = try StoreKey.parse(storeKey).key
                guard try await reading(of: key).bytes == key else { throw changedKeys }
                verified = storeKey
            }
            guard let end = page.last else { break }
            last = end.key
            count += page.count
            try Task.checkCancellation()
            await Task.yield()
        }
        return verified
    }

    private func reading(of key: [UInt8]) async throws -> StoreSignature.Reading {
        do {
            return try await meaning.reread(key)
        } catch  where StreamTask.isCausedByRecord(error) {
            return StoreSignature.Reading()
        }
    }

    private var changedKeys: StreamsError { refusal("has keys in another encoding than its serde writes now") }

    private func refusal(_ problem: String) -> StreamsError {
        StreamsError(
            .incompatibleTopic,
            "store \(name) \(problem): undo the change, or compute the state anew with another application id")
    }
}
