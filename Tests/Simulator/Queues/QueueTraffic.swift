import MartletBytes
import MartletKafkaMessages
import MartletModelSupport
import MartletRuntime

/// What a `QueueModelRun` tells its producers and workers, and what they report.
struct QueueTraffic {
    enum Pace {
        case paused
        /// A client acts about once a minute. Jobs take seconds, and are delayed by minutes.
        case light
        case busy

        /// Chooses how long a client waits before it asks `acts` again.
        func pause(using generator: inout SeededGenerator) -> Interval {
            .milliseconds(.random(in: self == .busy ? 50...600 : 1_000...3_000, using: &generator))
        }

        func acts(using generator: inout SeededGenerator) -> Bool {
            self == .busy || self == .light && generator.chance(1 / 30)
        }
    }

    /// Deliveries are numbered in the order of their `received`. Jobs are named like `jobs-0@17`.
    enum Event {
        case written(value: String)
        case received(job: String, worker: String, fetch: TimeWindow)
        case acknowledging(delivery: Int, AcknowledgeType, at: WallTime)
        case acknowledged(delivery: Int, isConfirmed: Bool, at: WallTime)
    }

    var producers = Pace.paused
    var workers = Pace.paused
    var usesTransactions = true
    /// While it is false, the workers with sessions stay out of the group.
    var allowsMembers = true
    /// The share of their jobs that workers never acknowledge.
    var forgetfulness = 0.02
    var busyProducers = 0
    var busyWorkers = 0
    /// The workers that have got a job, and have not begun to leave the group.
    var members: Set<String> = []
    var events: [Event] = []
    var failure: ModelFailure?
    private var deliveryCount = 0

    /// Returns the number of the delivery.
    mutating func receive(_ job: String, by worker: String, fetch: TimeWindow) -> Int {
        events.append(.received(job: job, worker: worker, fetch: fetch))
        deliveryCount += 1
        return deliveryCount - 1
    }
}
