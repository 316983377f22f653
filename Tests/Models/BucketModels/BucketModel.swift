import MartletBytes
import MartletModelSupport
import MartletObjectStorage

/// An object store in memory that does everything that `ObjectStore` allows a real one to do.
///
/// Requests and responses take random times, so they overtake each other. Listings have a random order, and pages of
/// random sizes, empty ones included. With `Faults`, requests also fail before or after they take effect.
package final class BucketModel: ObjectStore {
    package enum Operation: CaseIterable, Sendable {
        case put, get, list, delete
    }

    /// The chances, from 0 to 1, of what may happen to a request.
    package struct Faults: Sendable {
        /// The server responds with 503, and does nothing.
        package var overload = 0.0
        /// The request takes effect, but its response is lost.
        package var lostResponse = 0.0
        /// The client gives the request up, and it takes effect up to a minute later.
        package var lateArrival = 0.0

        package init() {}
    }

    /// In milliseconds.
    private static let timeout: Int64 = 1_000
    private static let lateness: ClosedRange<Int64> = 1...60_000

    package var faults: Faults {
        get { bucket.state.change { $0.faults } }
        set { bucket.state.change { $0.faults = newValue } }
    }
    /// The error with which every request of a kind is refused.
    package var refusals: [Operation: ObjectStoreError] {
        get { bucket.state.change { $0.refusals } }
        set { bucket.state.change { $0.refusals = newValue } }
    }
    package var objects: [ObjectKey: [UInt8]] { bucket.state.change { $0.objects } }

    private let bucket: SimulatedBucket
    private let clock: any ModelTimers
    private var random: SeededGenerator
    /// The keys that each unfinished listing has yet to report, by its continuation.
    private var listings: [String: [ObjectKey]] = [:]

    /// A bucket with one client.
    package convenience init(clock: ModelClock, seed: UInt64) {
        self.init(of: SimulatedBucket(), timers: clock, seed: seed)
    }

    /// One of several clients of a bucket.
    init(of bucket: SimulatedBucket, timers: any ModelTimers, seed: UInt64) {
        self.bucket = bucket
        clock = timers
        random = SeededGenerator(seed: seed)
    }

    package func put(_ bytes: [UInt8], at key: ObjectKey, completion: @escaping (ObjectStoreResult<Void>) -> Void) {
        let delayMs = bucket.state.change { exchange(&$0.nextUploadDelayMs, with: 0) }
        serve(.put, delayMs: delayMs, completion: completion) { [self] in
            bucket.state.change { $0.objects[key] = bytes }
            return .success(())
        }
    }

    package func get(_ key: ObjectKey, range: Range<Int>?, completion: @escaping (ObjectStoreResult<[UInt8]>) -> Void) {
        serve(.get, completion: completion) { [self] in
            guard let bytes = objects[key] else { return .failure(.noSuchObject) }
            guard let range else { return .success(bytes) }
            return range.upperBound <= bytes.count ? .success(Array(bytes[range])) : .failure(.rangeNotSatisfiable)
        }
    }

    package func listPage(
        below prefix: ObjectKey, continuation: String?, completion: @escaping (ObjectStoreResult<ObjectPage>) -> Void
    ) {
        serve(.list, completion: completion) { [self] in
            guard let continuation else { return .success(makePage(of: shuffledKeys(below: prefix))) }
            guard let keys = listings[continuation] else { return .failure(.refused("unknown continuation")) }
            return .success(makePage(of: keys))
        }
    }

    package func delete(_ key: ObjectKey, completion: @escaping (ObjectStoreResult<Void>) -> Void) {
        serve(.delete, completion: completion) { [self] in
            bucket.state.change { $0.objects[key] = nil }
            return .success(())
        }
    }

    private func shuffledKeys(below prefix: ObjectKey) -> [ObjectKey] {
        // Sorting first makes the order depend on the seed alone, and not on the dictionary's.
        let keys = objects.keys.filter { $0.isBelow(prefix) }.sorted { $0.description < $1.description }
        return keys.shuffled(using: &random)
    }

    private func makePage(of keys: [ObjectKey]) -> ObjectPage {
        let objects = objects
        let count = Int.random(in: 0...keys.count, using: &random)
        let listed = keys.prefix(count).compactMap { key in
            objects[key].map { ListedObject(key: key, size: $0.count) }
        }
        guard count < keys.count else { return ObjectPage(objects: listed, continuation: nil) }
        let continuation = "page-\(listings.count)"
        listings[continuation] = Array(keys.dropFirst(count))
        return ObjectPage(objects: listed, continuation: continuation)
    }

    /// Decides when `effect` happens, if at all, and what the client hears of it.
    private func serve<Value>(
        _ operation: Operation, delayMs: Int64 = 0, completion: @escaping (ObjectStoreResult<Value>) -> Void,
        effect: @escaping () -> ObjectStoreResult<Value>
    ) {
        let latency = 1...bucket.state.change { $0.longestLatencyMs }
        let arrival = clock.now + Int64.random(in: latency, using: &random)
        let response = arrival + delayMs + Int64.random(in: latency, using: &random)
        let deadline = clock.now + Self.timeout
        if let refusal = refusals[operation] {
            clock.schedule(at: response) { completion(.failure(refusal)) }
        } else if random.chance(faults.overload) {
            clock.schedule(at: response) { completion(.failure(.unavailable("503 SlowDown"))) }
        } else if random.chance(faults.lostResponse) {
            clock.schedule(at: arrival) { _ = effect() }
            clock.schedule(at: deadline) { completion(.failure(.unavailable("timed out"))) }
        } else if random.chance(faults.lateArrival) {
            clock.schedule(at: deadline) { completion(.failure(.unavailable("timed out"))) }
            clock.schedule(at: deadline + Int64.random(in: Self.lateness, using: &random)) { _ = effect() }
        } else {
            clock.schedule(at: arrival) { [clock] in
                let result = effect()
                clock.schedule(at: response) { completion(result) }
            }
        }
    }
}
