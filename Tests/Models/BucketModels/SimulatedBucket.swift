import MartletModelSupport
import MartletObjectStorage
import MartletRuntime

/// The objects and the faults of one bucket, which all processes of a simulation share.
package final class SimulatedBucket: Sendable {
    package struct State: Sendable {
        package var objects: [ObjectKey: [UInt8]] = [:]
        package var faults = BucketModel.Faults()
        /// Of a request on its way to the bucket, and again of its response.
        package var longestLatencyMs: Int64 = 200
        /// The response to the next upload comes so much later.
        package var nextUploadDelayMs: Int64 = 0
        package var refusals: [BucketModel.Operation: ObjectStoreError] = [:]
    }

    package let state = Shared(State())

    package init() {}

    /// The client of one thread.
    package func makeClient(on loop: EventLoop) -> any ObjectStore {
        var random = ProcessRandomNumberGenerator()
        return BucketModel(of: self, timers: LoopTimers(loop: loop), seed: random.next())
    }
}

/// What `BucketModel` needs of a clock, in milliseconds.
package protocol ModelTimers {
    var now: Int64 { get }
    func schedule(at time: Int64, _ action: @escaping () -> Void)
}

extension ModelClock: ModelTimers {}

private struct LoopTimers: ModelTimers {
    unowned let loop: EventLoop

    var now: Int64 { loop.now.nanoseconds / 1_000_000 }

    func schedule(at time: Int64, _ action: @escaping () -> Void) {
        loop.schedule(after: .milliseconds(max(time - now, 0)), action)
    }
}
