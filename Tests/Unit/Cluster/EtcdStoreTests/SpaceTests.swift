import MartletBytes
import MartletClocks
import MartletEtcdStore
import MartletMetadata
import MartletTestSupport
import Testing

/// When etcd is nearly full, only what keeps the cluster running is proposed.
@Suite struct SpaceTests {
    /// An empty etcd that responds at once.
    private final class SmallEtcd: EtcdClient, EtcdTimers {
        private final class Watch: EtcdWatch {
            func cancel() {}
        }

        let now = MonotonicTime.zero
        let usage: EtcdUsage

        init(usage: EtcdUsage) { self.usage = usage }

        func run(_ transaction: EtcdTransaction, completion: @escaping (Result<EtcdResponse, EtcdError>) -> Void) {
            let reads = transaction.operations.filter { if case .read = $0 { true } else { false } }
            completion(.success(EtcdResponse(revision: 1, conditionsHeld: true, reads: reads.map { _ in [] })))
        }

        func watch(
            _ prefix: String, from revision: Int64, receive: @escaping (EtcdWatchReport) -> Void
        ) -> any EtcdWatch { Watch() }

        func makeLease(seconds: Int, completion: @escaping (Result<Int64, EtcdError>) -> Void) {
            completion(.success(1))
        }
        func renewLease(_ lease: Int64, completion: @escaping (Result<Int, EtcdError>) -> Void) {
            completion(.success(4))
        }
        func endLease(_ lease: Int64) {}
        func compact(before revision: Int64) {}
        func readUsage(completion: @escaping (Result<EtcdUsage, EtcdError>) -> Void) { completion(.success(usage)) }
        func schedule(afterMilliseconds wait: Int64, _ action: @escaping () -> Void) {}
    }

    private static let setting = MetadataRecord.configuration(
        ConfigurationRecord(resource: .topic("t"), key: "a", value: "1"))
    private static let rise = MetadataRecord.leaderEpochRise(LeaderEpochRiseRecord(brokerId: NodeID(1)))

    private func outcome(of records: [MetadataRecord], size: Int64, isFull: Bool = false) -> (
        ProposalOutcome?, [EtcdLogNotice]
    ) {
        let etcd = SmallEtcd(usage: EtcdUsage(size: size << 20, quota: 100 << 20, isFull: isFull))
        var notices: [EtcdLogNotice] = []
        let log = EtcdMetadataLog(
            etcd, timers: etcd, random: SeededGenerator(seed: 1), settings: .init(prefix: "/martlet/a/")
        ) { notices.append($0) }
        log.follow({ _ in }, caughtUp: {})
        var outcome: ProposalOutcome?
        log.propose(records, behind: .none, now: 0) { outcome = $0 }
        return (outcome, notices)
    }

    @Test func producersGetIdsToTheEnd() {
        let ids = ProducerIdsRecord(brokerId: NodeID(1), brokerEpoch: BrokerEpoch(2), nextId: 1_000)
        #expect(outcome(of: [.producerIds(ids)], size: 99).0 == .stored(.init(offset: 0, controllerEpoch: 1)))
    }

    @Test func theAlarmIsReportedWhateverTheSize() {
        #expect(outcome(of: [Self.rise], size: 1, isFull: true).1 == [.full])
    }

    @Test func changesAreRefusedFromFourFifthsOn() {
        #expect(outcome(of: [Self.setting], size: 79).0 == .stored(.init(offset: 0, controllerEpoch: 1)))
        let (refused, notices) = outcome(of: [Self.rise, Self.setting], size: 80)
        guard case .refused? = refused else {
            Issue.record("\(String(describing: refused))")
            return
        }
        #expect(notices == [.nearlyFull(EtcdUsage(size: 80 << 20, quota: 100 << 20))])
        #expect(outcome(of: [Self.rise], size: 99).0 == .stored(.init(offset: 0, controllerEpoch: 1)))
    }
}
