import BugInjection
import KafkaProtocol
import Runtime

/// Decides whether the next request of a connection may be served now.
///
/// States: *idle*; *producing*, when produce requests wait for their batches to be committed and further ones are
/// accepted; *committing*, the same for offset commits; *busy*, when one other request is being served. Kafka serves one
/// request of a connection at a time. Here only requests of the same API are served while earlier ones wait for the disk, so
/// that clients see every effect in the order of their requests.
struct RequestOrder {
    /// How many produce requests of a connection may wait at a time. At that limit nothing more is read from the
    /// connection until one completes.
    static var maximumPendingProduces: Int { Threshold.pipelinedRequests.isSmall ? 2 : 1_024 }
    /// The same for offset commits.
    static var maximumPendingCommits: Int { Threshold.pipelinedRequests.isSmall ? 2 : 16 }
    /// No request is served behind a commit of more bytes, until it has its response. This limits a connection's memory.
    static let largestPipelinedCommit = 4 << 10

    private(set) var isBusy = false
    /// The peer has finished sending: the connection closes once every response is out.
    private(set) var hasInputEnded = false
    private(set) var holdsFrame = false
    /// When the frame that is being held first arrived; nil if none is.
    private var heldSince: MonotonicTime?
    /// When the present request was first postponed; nil if it was not.
    private(set) var postponedSince: MonotonicTime?
    /// The results of the batch checks for which the current request was postponed.
    private var checkedBatches: CheckedBatches?
    private var nextNumber: UInt64 = 0
    /// Until when the present request for leaders waits.
    var pause: MonotonicTime?
    var commits = CommitQueue()

    enum Verdict {
        /// The request may be served now. `arrived` is the time at which its frame first arrived.
        case serve(arrived: MonotonicTime)
        /// The request has to wait until `next` returns `resume`.
        case hold
    }

    /// - Parameters:
    ///   - apiKey: nil if the request's header is malformed.
    ///   - isPremature: whether the request has to wait for another reason.
    ///   - waitingProduces: produce requests that have no response yet.
    mutating func judge(
        apiKey: Int16?, isPremature: Bool, waitingProduces: Int, now: MonotonicTime
    ) -> Verdict {
        if heldSince == nil, postponedSince != nil { (postponedSince, checkedBatches) = (nil, nil) }
        let mayStart =
            !isBusy && !isPremature
            && (waitingProduces == 0
                || apiKey == ApiKey.produce.rawValue && waitingProduces < RequestOrder.maximumPendingProduces)
            && (commits.count == 0
                || apiKey == ApiKey.offsetCommit.rawValue && commits.count < RequestOrder.maximumPendingCommits)
        guard mayStart else {
            holdsFrame = true
            if heldSince == nil { heldSince = now }
            return .hold
        }
        holdsFrame = false
        defer { heldSince = nil }
        return .serve(arrived: heldSince ?? now)
    }

    /// Whether hardly any request of the connection was served yet.
    var hasJustBegun: Bool { nextNumber < 3 }

    /// The number of the request that is served now.
    mutating func takeNumber() -> UInt64 {
        defer { nextNumber += 1 }
        return nextNumber
    }

    /// The request that is being served has to be served again, after `finish`.
    mutating func postpone(_ times: RequestTimes, keeping checked: CheckedBatches?) {
        checkedBatches = checked
        (isBusy, holdsFrame, heldSince) = (true, true, times.arrived)
        postponedSince = postponedSince ?? times.served
    }

    /// What `postpone` has kept for the request that is being served.
    mutating func takeCheckedBatches() -> CheckedBatches? { checkedBatches.take() }

    mutating func begin() { isBusy = true }
    mutating func finish() { isBusy = false }
    mutating func inputEnded() { hasInputEnded = true }

    enum Next {
        case nothing
        /// The held frame is to be delivered again.
        case resume
        /// The peer has finished sending and has all its responses: the connection is to be closed.
        case close
    }

    /// What to do after a response is written, or after the peer has finished sending.
    mutating func next(waitingProduces: Int) -> Next {
        if hasInputEnded, !isBusy, waitingProduces == 0, commits.count == 0 { return .close }
        guard holdsFrame, !isBusy, waitingProduces < RequestOrder.maximumPendingProduces else { return .nothing }
        holdsFrame = false
        return .resume
    }
}
