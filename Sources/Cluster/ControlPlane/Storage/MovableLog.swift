import MartletMetadata
import MartletRuntime

/// The metadata log of this broker, which may move between the broker's own journal and etcd while the broker serves.
final class MovableLog: MetadataLog {
    /// How long a proposal waits while the log moves.
    private static let timeout = Interval.seconds(10)

    private let loop: EventLoop
    private var log: any MetadataLog
    private var isMoving = false
    /// The proposal that waits, with its number. There is only one at a time.
    private var held: (number: Int, completion: (ProposalOutcome) -> Void)?
    private var count = 0

    init(_ log: any MetadataLog, _ loop: EventLoop) {
        self.log = log
        self.loop = loop
    }

    // MARK: Moving

    /// From now on proposals wait.
    func hold() { isMoving = true }

    /// Goes on with a log whose entries the follower has: another one, or the same one if the move has failed.
    func goOn(with log: any MetadataLog) {
        self.log = log
        isMoving = false
        let held = held
        self.held = nil
        held?.completion(.overtaken)
    }

    private func keepWaiting(_ completion: @escaping (ProposalOutcome) -> Void) {
        count += 1
        let number = count
        held = (number, completion)
        loop.schedule(after: MovableLog.timeout) { [weak self] in
            guard let self, held?.number == number else { return }
            held = nil
            completion(.failed("the metadata is moving between etcd and this broker, which takes too long"))
        }
    }

    // MARK: The log

    func follow(_ deliver: @escaping (MetadataDelivery) -> Void, caughtUp: @escaping () -> Void) {
        log.follow(deliver, caughtUp: caughtUp)
    }

    func propose(
        _ records: [MetadataRecord], behind predecessor: ProposalID, now: WallTime,
        completion: @escaping (ProposalOutcome) -> Void
    ) {
        if isMoving {
            keepWaiting(completion)
        } else {
            log.propose(records, behind: predecessor, now: now, completion: completion)
        }
    }

    func wantsSnapshot(now: WallTime) -> Bool { !isMoving && log.wantsSnapshot(now: now) }

    func writeSnapshot(of image: ClusterImage, now: WallTime, completion: @escaping (_ problem: String?) -> Void) {
        if isMoving {
            completion("the metadata is moving")
        } else {
            log.writeSnapshot(of: image, now: now, completion: completion)
        }
    }

    func eraseHistory(
        before offset: Int64, keeping image: ClusterImage, now: WallTime,
        completion: @escaping (_ problem: String?) -> Void
    ) {
        guard !isMoving else { return completion("the metadata is moving") }
        log.eraseHistory(before: offset, keeping: image, now: now, completion: completion)
    }

    func close(now: WallTime, completion: @escaping (_ problem: String?) -> Void) {
        log.close(now: now, completion: completion)
    }
}
