import MartletBytes
import MartletKafkaProtocol
import MartletRecords
import MartletRuntime
import Testing

@testable import MartletKafkaClientCore

struct PartitionQueueTests {
    private let now = MonotonicTime(nanoseconds: 1_000_000_000)
    private let identity = ProducerIdentity(id: 42, epoch: 0)

    private let packing = BatchPacking(compression: .zstd, level: nil, scratch: CodecScratch())

    private func batch(_ id: Int, records: Int = 1) -> ProducerBatch {
        batch(ordinals: Array(repeating: id, count: records))
    }

    private func batch(ordinals: [Int]) -> ProducerBatch {
        let open = OpenBatch(openedAt: now, packing)
        for ordinal in ordinals {
            ProducerRecord(topic: "t", value: "\(ordinal)".bytes).borrowed {
                open.append($0, BatchedRecord(ordinal: ordinal, timestamp: 5, delivery: nil))
            }
        }
        return open.seal()
    }

    private func queue(_ sizes: [Int], isIdempotent: Bool = true) -> PartitionQueue {
        var queue = PartitionQueue(maximumInFlight: 5, isIdempotent: isIdempotent)
        for (id, size) in sizes.enumerated() { queue.enqueue(batch(id, records: size)) }
        if isIdempotent { queue.assign(identity) }
        return queue
    }

    /// A queue whose first batch, of the id -1, is written.
    private func startedQueue(_ sizes: [Int]) -> PartitionQueue {
        var queue = PartitionQueue(maximumInFlight: 5, isIdempotent: true)
        queue.assign(identity)
        queue.enqueue(batch(-1))
        _ = queue.nextToSend(now)
        _ = queue.delivered(-1)
        for (id, size) in sizes.enumerated() { queue.enqueue(batch(id, records: size)) }
        return queue
    }

    /// Takes all that may go, as "id:epoch/sequence".
    private func take(_ queue: inout PartitionQueue) throws -> [String] {
        var taken: [String] = []
        while let batch = queue.nextToSend(now) {
            let view = try batch.bytes.share().withUnsafeBytes { bytes throws in
                let view = try RecordBatchView(bytes)
                #expect(view.isChecksumValid)
                return view.header
            }
            taken.append("\(batch.id):\(view.producerEpoch)/\(view.baseSequence)")
        }
        return taken
    }

    @Test func sequencesCountRecordsAndFiveBatchesMayBeInFlight() throws {
        var queue = queue([3, 1, 1, 1, 1, 1, 1])
        // Until the broker has one, a second could overtake it.
        #expect(try take(&queue) == ["0:0/0"])
        _ = queue.delivered(0)
        #expect(try take(&queue) == ["1:0/3", "2:0/4", "3:0/5", "4:0/6", "5:0/7"])
        _ = queue.delivered(1)
        #expect(try take(&queue) == ["6:0/8"])
    }

    @Test func nothingGoesOutBeforeThereIsAnIdentity() throws {
        var queue = PartitionQueue(maximumInFlight: 5, isIdempotent: true)
        queue.enqueue(batch(0))
        #expect(queue.needsIdentity)
        #expect(try take(&queue).isEmpty)
        queue.assign(identity)
        #expect(!queue.needsIdentity)
        #expect(try take(&queue) == ["0:0/0"])
    }

    @Test func failedBatchesGoAgainInOrderWithTheirSequencesOnceAllGetResponses() throws {
        var queue = startedQueue([1, 1, 1, 1, 1])
        #expect(try take(&queue).count == 5)
        queue.enqueue(batch(5))
        // The responses come in any order; only the third was written.
        queue.failed(3, .networkException, retryAt: now)
        queue.failed(0, .notEnoughReplicas, retryAt: now)
        _ = queue.delivered(2)
        #expect(try take(&queue).isEmpty)
        queue.failed(1, .outOfOrderSequenceNumber, retryAt: now)
        queue.failed(4, .networkException, retryAt: now)
        // One by one, so that the broker does not forget what it may have of them.
        for (id, sequence) in [(0, 1), (1, 2), (3, 4), (4, 5)] {
            #expect(try take(&queue) == ["\(id):0/\(sequence)"])
            _ = queue.delivered(id)
        }
        #expect(try take(&queue) == ["5:0/6"])
    }

    @Test func aRetryWaitsForItsTime() throws {
        var queue = queue([1])
        #expect(try take(&queue).count == 1)
        queue.failed(0, .networkException, retryAt: now + .milliseconds(100))
        #expect(!queue.canTake(now))
        #expect(queue.nextAttempt == now + .milliseconds(100))
        #expect(queue.canTake(now + .milliseconds(100)))
    }

    @Test func aGapBeforeTheFirstBatchStartsTheNextEpoch() throws {
        var queue = startedQueue([1, 1, 1])
        #expect(try take(&queue).count == 3)
        // The first can never be written; the others were refused because it is missing.
        _ = queue.rejected(0)
        queue.failed(1, .outOfOrderSequenceNumber, retryAt: now)
        queue.failed(2, .outOfOrderSequenceNumber, retryAt: now)
        #expect(try take(&queue) == ["1:1/0"])
        _ = queue.delivered(1)
        #expect(try take(&queue) == ["2:1/1"])
    }

    @Test func theHalvesOfARefusedBatchGoInItsPlaceWithItsSequences() throws {
        var queue = startedQueue([])
        for ordinals in [[0, 1, 2, 3, 4], [5, 6]] { queue.enqueue(batch(ordinals: ordinals)) }
        #expect(try take(&queue) == ["0:0/1", "5:0/6"])
        queue.halve(id: 0, error: .messageTooLarge, packing: packing)
        queue.failed(5, .outOfOrderSequenceNumber, retryAt: now)
        for (id, sequence) in [(0, 1), (2, 3), (5, 6)] {
            #expect(try take(&queue) == ["\(id):0/\(sequence)"])
            _ = queue.delivered(id)
        }
        #expect(queue.isEmpty)
    }

    @Test func recordsBehindALossAreTakenOutOfTheirBatches() throws {
        var queue = startedQueue([])
        for ordinals in [[0, 4], [5, 7, 9], [12, 14]] { queue.enqueue(batch(ordinals: ordinals)) }
        let taken = queue.takeRecords(after: 7, packing)
        #expect(taken.map { $0.records.map(\.ordinal) } == [[9], [12, 14]])
        #expect(try take(&queue) == ["0:0/1", "5:0/3"])
        // The broker would not recognise a part of a batch that it may have.
        queue.failed(0, .networkException, isInDoubt: true, retryAt: now)
        queue.failed(5, .outOfOrderSequenceNumber, retryAt: now)
        let later = queue.takeRecords(after: 0, packing)
        #expect(later.map { $0.records.map(\.ordinal) } == [[5, 7]])
        #expect(queue.nextToSend(now)?.records.map(\.ordinal) == [0, 4])
    }

    @Test func aRefusedIdentityIsReplaced() throws {
        var queue = startedQueue([1, 1])
        #expect(try take(&queue).count == 2)
        queue.failed(0, .invalidProducerEpoch, retryAt: now)
        queue.failed(1, .invalidProducerEpoch, retryAt: now)
        #expect(queue.needsIdentity)
        #expect(queue.refusedProducerId == 42)
        queue.assign(ProducerIdentity(id: 43, epoch: 0))
        #expect(try take(&queue) == ["0:0/0"])
    }

    @Test func theLastEpochIsFollowedByANewIdentity() throws {
        var queue = PartitionQueue(maximumInFlight: 5, isIdempotent: true)
        queue.enqueue(batch(0))
        queue.assign(ProducerIdentity(id: 42, epoch: .max))
        #expect(try take(&queue) == ["0:32767/0"])
        queue.failed(0, .outOfOrderSequenceNumber, retryAt: now)
        #expect(queue.needsIdentity)
    }

    @Test func withoutIdempotenceOneBatchIsInFlightAndNothingIsStamped() throws {
        var queue = queue([1, 1], isIdempotent: false)
        #expect(try take(&queue) == ["0:-1/-1"])
        queue.failed(0, .networkException, retryAt: now)
        #expect(try take(&queue) == ["0:-1/-1"])
        _ = queue.delivered(0)
        #expect(try take(&queue) == ["1:-1/-1"])
    }

    @Test func sequencesWrapToZero() throws {
        var queue = PartitionQueue(maximumInFlight: 5, isIdempotent: true)
        queue.assign(identity)
        #expect(RecordBatchHeader.sequence(.max, after: 1) == 0)
        queue.enqueue(batch(0, records: 2))
        #expect(try take(&queue) == ["0:0/0"])
    }

    @Test func onlyWhatIsNotInFlightExpires() throws {
        var queue = queue([1, 1])
        _ = queue.nextToSend(now)
        queue.enqueue(batch(2))
        let expired = queue.takeExpired(createdUntil: now)
        #expect(expired.map(\.id) == [1, 2])
        #expect(queue.inFlight.map(\.id) == [0])
        let left = queue.removeAll()
        #expect(left.map(\.id) == [0])
        #expect(queue.isEmpty)
    }
}
