import MartletTextFormats

/// Finds out whether a store can be used, by performing each operation on a small object of its own.
///
/// An attempt goes through the cases of `Step` in their order, and ends at the first one that fails. If the store was
/// unavailable, the probe waits and begins another attempt with a new key. It cannot repeat just the failed step:
///
/// 1. The first write times out, but is still on its way.
/// 2. The write is repeated, and the object is read and deleted.
/// 3. The first write arrives. The object is back, and the probe would blame the deletion.
///
/// A crash leaves at most the objects of the attempts behind, below `probes/`. Nothing else is ever touched.
public final class ObjectStoreProbe {
    public enum Step: Sendable, CaseIterable {
        /// This comes before the write, because SeaweedFS creates a misspelt bucket when it is first written to.
        case findBucket
        case write
        case read
        case readRange
        /// The listing has to show the new object.
        case list
        case delete
        /// The store has to say that the object is gone. Amazon S3 says "access denied" instead to a user whose
        /// permission to list does not cover this request.
        case readDeleted
    }

    public struct Failure: Sendable, Equatable {
        public let step: Step
        public let error: ObjectStoreError
    }

    public struct Outcome: Sendable, Equatable {
        /// The failure of the last attempt; nil if the store can be used.
        public let failure: Failure?
        /// The probe's objects that may still exist, or may yet appear.
        public let leftovers: [ObjectKey]
    }

    /// Runs an action on the probe's thread after a time in milliseconds.
    public typealias Timer = (_ milliseconds: Int64, _ action: @escaping () -> Void) -> Void

    public static let prefix = ObjectKey("probes")
    /// The waits before the second and the third attempt, in milliseconds.
    private static let backoffs: [Int64] = [200, 1_000]
    private static let objectSize = 1_024
    private static let range = 100..<300

    /// The object of one attempt.
    private struct Sample {
        let key: ObjectKey
        let bytes: [UInt8]
    }

    private let store: any ObjectStore
    private let timer: Timer
    private let completion: (Outcome) -> Void
    private var random: any RandomNumberGenerator
    private var remainingBackoffs = ObjectStoreProbe.backoffs[...]
    private var leftovers: [ObjectKey] = []

    /// Begins a probe. Several may run on one store at the same time, if their randomness differs.
    public static func run(
        on store: any ObjectStore, random: any RandomNumberGenerator, timer: @escaping Timer,
        completion: @escaping (Outcome) -> Void
    ) {
        ObjectStoreProbe(store: store, random: random, timer: timer, completion: completion).beginAttempt()
    }

    private init(
        store: any ObjectStore, random: any RandomNumberGenerator, timer: @escaping Timer,
        completion: @escaping (Outcome) -> Void
    ) {
        self.store = store
        self.random = random
        self.timer = timer
        self.completion = completion
    }

    private func beginAttempt() {
        let name = Hexadecimal.encode(randomBytes(count: 16))
        let sample = Sample(key: ObjectKey("\(Self.prefix)/\(name)"), bytes: randomBytes(count: Self.objectSize))
        perform(Step.allCases[...], with: sample)
    }

    private func randomBytes(count: Int) -> [UInt8] {
        (0..<count).map { _ in UInt8(truncatingIfNeeded: random.next()) }
    }

    private func perform(_ steps: ArraySlice<Step>, with sample: Sample) {
        guard let step = steps.first else { return completion(Outcome(failure: nil, leftovers: leftovers)) }
        perform(step, with: sample) { [self] result in
            switch result {
            case .success: perform(steps.dropFirst(), with: sample)
            case .failure(let error): cleanUp(sample, after: Failure(step: step, error: error))
            }
        }
    }

    private func perform(_ step: Step, with sample: Sample, completion: @escaping (ObjectStoreResult<Void>) -> Void) {
        switch step {
        case .findBucket:
            store.listPage(below: Self.prefix, continuation: nil) { result in completion(result.map { _ in }) }
        case .write:
            store.put(sample.bytes, at: sample.key, completion: completion)
        case .read:
            store.get(sample.key, range: nil) { result in
                completion(result.requiring("the object has other bytes than were written") { $0 == sample.bytes })
            }
        case .readRange:
            let expected = Array(sample.bytes[Self.range])
            store.get(sample.key, range: Self.range) { result in
                completion(result.requiring("the range has other bytes than were written") { $0 == expected })
            }
        case .list:
            let isSample = { [sample] (object: ListedObject) in
                object.key == sample.key && object.size == sample.bytes.count
            }
            store.list(below: Self.prefix) { result in
                completion(
                    result.requiring("the listing lacks the object just written") { $0.contains(where: isSample) })
            }
        case .delete:
            store.delete(sample.key, completion: completion)
        case .readDeleted:
            store.get(sample.key, range: nil) { result in
                switch result {
                case .failure(.noSuchObject): completion(.success(()))
                case .failure(let error): completion(.failure(error))
                case .success: completion(.failure(.unexpectedResponse("the deleted object can still be read")))
                }
            }
        }
    }

    /// Deletes the object of a failed attempt, or notes that it may remain.
    private func cleanUp(_ sample: Sample, after failure: Failure) {
        switch failure.step {
        case .findBucket:
            endAttempt(with: failure)
        case .write where failure.error.leavesOutcomeUnknown:
            // The write may arrive after the deletion, so even a successful deletion proves nothing.
            leftovers.append(sample.key)
            store.delete(sample.key) { [self] _ in endAttempt(with: failure) }
        case .write where failure.error != .notEncrypted:
            endAttempt(with: failure)
        case .write, .read, .readRange, .list, .delete:
            store.delete(sample.key) { [self] result in
                if case .failure = result { leftovers.append(sample.key) }
                endAttempt(with: failure)
            }
        case .readDeleted:
            if case .unexpectedResponse = failure.error { leftovers.append(sample.key) }
            endAttempt(with: failure)
        }
    }

    private func endAttempt(with failure: Failure) {
        guard case .unavailable = failure.error, let backoff = remainingBackoffs.first else {
            return completion(Outcome(failure: failure, leftovers: leftovers))
        }
        remainingBackoffs.removeFirst()
        timer(backoff) { [self] in beginAttempt() }
    }
}

extension Result where Failure == ObjectStoreError {
    /// Turns a success whose value is not as expected into a failure with this reason.
    fileprivate func requiring(_ reason: String, _ isExpected: (Success) -> Bool) -> ObjectStoreResult<Void> {
        flatMap { value in isExpected(value) ? .success(()) : .failure(.unexpectedResponse(reason)) }
    }
}

extension ObjectStoreProbe.Step {
    /// What the step does, for messages.
    public var title: String {
        switch self {
        case .findBucket: "find the bucket"
        case .write: "write an object"
        case .read: "read it"
        case .readRange: "read a part of it"
        case .list: "list it"
        case .delete: "delete it"
        case .readDeleted: "see that it is gone"
        }
    }
}
