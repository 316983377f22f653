import MartletBytes
import MartletCoordination
import MartletTransactionCoordinator
import Testing

@Suite struct ConnectionFenceTests {
    private let producer = ProducerIDAndEpoch(id: 1, epoch: 0)

    private func verdicts(_ requests: (ConnectionFence.Purpose, UInt64)...) -> [ConnectionFence.Verdict] {
        var fence = ConnectionFence()
        return requests.map { fence.judge("shop", producer, $0, on: $1) }
    }

    @Test func aClientMayHaveAConnectionForEachPurpose() {
        #expect(
            verdicts((.coordinator, 3), (.produce, 1), (.offsets, 2), (.produce, 1)) == [
                .newest, .newest, .newest, .known,
            ])
    }

    @Test func aReplacedConnectionIsStaleForEveryPurpose() {
        let found = verdicts((.coordinator, 1), (.produce, 1), (.coordinator, 2), (.produce, 1), (.produce, 2))
        #expect(found.suffix(2) == [.stale, .newest])
    }

    @Test func aToolDoesNotFenceTheProducer() {
        var fence = ConnectionFence()
        _ = fence.judge("shop", producer, .produce, on: 2)
        #expect([1, 3].map { fence.isStale(markerFor: producer, on: $0) } == [true, false])
        #expect(fence.judge("shop", producer, .produce, on: 2) == .known)
    }

    @Test func aCrowdDisplacesOnlySilentProducers() {
        var fence = ConnectionFence()
        let silent = ProducerIDAndEpoch(id: 1, epoch: 1)
        _ = fence.judge("shop", silent, .produce, on: 2)
        for id in Int64(0)..<120_000 {
            _ = fence.judge("shop", id % 40_000 == 0 ? producer : .init(id: id, epoch: 9), .produce, on: 2)
        }
        #expect([producer, silent].map { fence.judge("shop", $0, .produce, on: 1) } == [.stale, .newest])
    }
}
