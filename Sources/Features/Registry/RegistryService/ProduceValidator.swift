import MartletBrokerCore
import MartletConfiguration
import MartletRuntime
import MartletSchemaCore
import MartletSchemaRegistry

/// Keeps the schemas by which the batches of one shard's clients are validated.
///
/// A verdict may need what the shard does not have: a newer image, or a parsed schema. The validator then requests
/// that, and the batch is judged again when it has arrived.
final class ProduceValidator: RecordValidator {
    typealias CatchUp = (_ within: Interval, _ completion: @escaping (_ isCurrent: Bool) -> Void) -> Void

    /// Beyond this all parsed schemas are dropped; those that are still used are parsed again.
    private static let maximumParsedBytes = 128 << 20

    var image: RegistryImage?
    private(set) var refusedBatches = 0
    private let loop: EventLoop
    private let workers: RegistryWorkers
    private let catchUp: CatchUp
    /// `image` has every schema that was registered before this time.
    private var currentAsOf = MonotonicTime(nanoseconds: 0)
    private var isCatchingUp = false
    private var parsed: [ObjectIdentifier: SchemaSnapshot.Parsed] = [:]
    private var parsedBytes = 0
    private var waiting: [Awaited<Void>] = []

    init(loop: EventLoop, workers: RegistryWorkers, catchUp: @escaping CatchUp) {
        self.loop = loop
        self.workers = workers
        self.catchUp = catchUp
    }

    func snapshot(arrival: MonotonicTime) -> any ValidationSnapshot {
        SchemaSnapshot(image: image ?? RegistryImage(), isCurrent: isCurrent(at: arrival), parsed: parsed)
    }

    func lacks(_ needs: any ValidationNeeds, arrival: MonotonicTime) -> Bool {
        let needs = own(needs)
        return needs.newerImage && !isCurrent(at: arrival)
            || needs.unparsed.contains { parsed[ObjectIdentifier($0)]?.outcome == nil }
    }

    func load(_ needs: any ValidationNeeds) {
        let needs = own(needs)
        if needs.newerImage { requestImage() }
        for version in needs.unparsed { parse(version, of: needs.image) }
    }

    private func own(_ needs: any ValidationNeeds) -> SchemaSnapshot.Needs {
        guard let needs = needs as? SchemaSnapshot.Needs else {
            preconditionFailure("needs come from this validator's snapshots")
        }
        return needs
    }

    private func isCurrent(at arrival: MonotonicTime) -> Bool { image != nil && currentAsOf > arrival }

    func whenLoaded(_ completion: @escaping () -> Void) {
        waiting.append(
            Awaited(on: loop, within: BatchChecker.registryTimeout, else: {}, completion: { _ in completion() }))
    }

    func countRefusal() { refusedBatches += 1 }

    private func requestImage() {
        guard !isCatchingUp else { return }
        isCatchingUp = true
        // In a later tick, so that the response holds for all requests of this one.
        loop.scheduleInLaterTick { [self] in
            let requestedAt = loop.now
            catchUp(BatchChecker.registryTimeout) { [self] isCurrent in
                isCatchingUp = false
                if isCurrent { currentAsOf = requestedAt }
                wake()
            }
        }
    }

    private func parse(_ version: SchemaVersion, of image: RegistryImage) {
        let key = ObjectIdentifier(version)
        guard parsed[key] == nil else { return }
        parsed[key] = SchemaSnapshot.Parsed(version: version)
        workers.parse(version, of: image, on: loop) { [self] outcome in
            if case .failure(let error) = outcome {
                // The machine may recover, and a missing reference may be imported.
                loop.schedule(after: .seconds(1)) { [self] in parsed[key] = nil }
                if error.isTemporary { return }
            }
            parsedBytes += (try? outcome.get().estimatedMemoryBytes) ?? 0
            if parsedBytes > ProduceValidator.maximumParsedBytes {
                parsed = parsed.filter { $0.value.outcome == nil }
                parsedBytes = 0
            }
            parsed[key]?.outcome = outcome
            wake()
        }
    }

    private func wake() {
        let woken = waiting
        waiting = []
        for request in woken { request.finish(()) }
    }
}
