import MartletClocks
import MartletMetadata

/// Lets a distant broker append. Near ones are always faster, so that its proposals would be overtaken again and again.
///
/// After several losses the broker puts the key `turn`. While the key exists, all others append urgent changes only. The
/// key has a lease, in case that its broker goes away.
final class FairnessLease {
    /// The broker requests the lease after this number of overtaken proposals in a row, but not before `minimumWait` is
    /// over.
    static let losses = 5
    /// In a crowd of near brokers each one loses some races in a row, but none loses for long.
    static let minimumWait = Interval.milliseconds(500)
    /// How long the key stays if its broker goes away.
    private static let seconds = 2

    private let client: RepeatingClient
    private let keys: StoreKeys
    private let name: [UInt8]
    private var lost = 0
    /// When the first proposal of `lost` was made.
    private var waitingSince = MonotonicTime.distantPast
    /// Whether the key was there with our name when etcd was asked last.
    private(set) var isOurs = false

    init(_ client: RepeatingClient, _ keys: StoreKeys) {
        self.client = client
        self.keys = keys
        name = Array("\(client.makeID().value)".utf8)
    }

    /// The condition under which a change may be appended; nil if it does not have to wait.
    func condition(isUrgent: Bool) -> EtcdTransaction.Condition? {
        if isUrgent { return nil }
        return isOurs ? .equals(key: keys.turn, value: name) : .absent(key: keys.turn)
    }

    /// - Parameter time: when the proposal was made.
    func ended(_ outcome: ProposalOutcome, madeAt time: MonotonicTime) {
        if lost == 0 { waitingSince = time }
        lost = outcome == .overtaken ? lost + 1 : 0
        guard isOurs, outcome != .overtaken else { return }
        isOurs = false
        let deletion = EtcdTransaction(if: [.equals(key: keys.turn, value: name)], [.delete(EtcdKeys(keys.turn))])
        client.run(deletion, attempts: 1) { _ in }
    }

    /// The lease may be over.
    func expire() { isOurs = false }

    /// Acquires the lease if that is due, and then calls `completion`.
    func acquire(now: MonotonicTime, completion: @escaping () -> Void) {
        guard lost >= FairnessLease.losses, now - waitingSince >= FairnessLease.minimumWait, !isOurs else {
            return completion()
        }
        client.etcd.makeLease(seconds: FairnessLease.seconds) { [self] result in
            guard case .success(let lease) = result else { return completion() }
            let transaction = EtcdTransaction(
                if: [.absent(key: keys.turn)], [.put(key: keys.turn, value: name, lease: lease)],
                otherwise: [.read(EtcdKeys(keys.turn))])
            client.run(transaction, attempts: 2) { [self] result in
                if case .success(let response) = result {
                    isOurs = response.conditionsHeld || response.reads.first?.first?.value == name
                }
                completion()
            }
        }
    }
}
