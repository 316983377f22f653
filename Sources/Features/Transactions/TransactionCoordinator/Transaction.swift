import MartletBugInjection
import MartletClocks
public import MartletCoordination
import MartletQuotas

/// The states that are stored, with their numbers in Kafka's records.
public enum TransactionState: Int8, Sendable, CaseIterable {
    case empty = 0
    case ongoing = 1
    case prepareCommit = 2
    case prepareAbort = 3
    case completeCommit = 4
    case completeAbort = 5

    /// As ListTransactions and DescribeTransactions name the state.
    public var name: String {
        switch self {
        case .empty: "Empty"
        case .ongoing: "Ongoing"
        case .prepareCommit: "PrepareCommit"
        case .prepareAbort: "PrepareAbort"
        case .completeCommit: "CompleteCommit"
        case .completeAbort: "CompleteAbort"
        }
    }

    /// Whether the outcome is decided, and the markers are being written.
    public var isPrepared: Bool { self == .prepareCommit || self == .prepareAbort }
    /// Whether the transaction may hold back the last stable offset of its partitions.
    public var isOpen: Bool { self == .ongoing || isPrepared }
}

/// The protocol by which a transaction ends (KIP-890).
public enum TransactionVersion: Int16, Sendable {
    /// Clients add partitions themselves, and keep their epoch from one transaction to the next.
    case one = 1
    /// Brokers add partitions with the first batch, and the end of each transaction raises the epoch.
    case two = 2
}

/// The client that initialized a transactional id.
public struct TransactionClient: Sendable, Equatable {
    /// The first 200 bytes of `client.id`.
    public let id: String
    public let host: String

    public init(id: String, host: String) {
        self.id = String(decoding: id.utf8.prefix(200), as: UTF8.self)
        self.host = host
    }
}

/// A producer id whose epochs were used up. All its transactions have ended.
struct PreviousProducer: Sendable, Equatable {
    let id: Int64
    /// From this epoch on, it has aborted no transaction; nil if that is not known.
    let firstEpochWithoutAbort: Int16?

    func hasCommitted(in epoch: Int16) -> Bool {
        guard let firstEpochWithoutAbort else { return false }
        return epoch >= firstEpochWithoutAbort
    }
}

/// What a coordinator stores for one transactional id: its producer, and that producer's newest transaction.
///
///     empty ─ add ─▶ ongoing ─ prepare ─▶ prepareCommit, prepareAbort ─ complete ─▶ completeCommit, completeAbort
///                       ▲                                                                │
///                       └───────────────────────────── add ──────────────────────────────┘
public struct Transaction: Sendable, Equatable {
    /// The highest epoch that a producer is given. The one above it is kept for the markers that fence that producer.
    static let lastEpoch = Int16.max - 1

    /// At most `lastEpoch` while the state is `ongoing`.
    public internal(set) var producer: ProducerIDAndEpoch
    /// The id that the producer had until its epochs were used up.
    var previousProducer: PreviousProducer?
    /// The id that the producer has once the transaction is complete. Only while the state is prepared.
    var nextProducerID: Int64?
    /// The epoch before the present one, unless another instance of the producer has taken over since (KIP-360).
    var previousEpoch: Int16?
    /// Milliseconds for which a transaction may be ongoing.
    public internal(set) var timeoutMs: Int32
    public internal(set) var client: TransactionClient
    public internal(set) var state = TransactionState.empty
    /// Empty unless the state is open.
    public internal(set) var partitions = PartitionSet()
    /// Milliseconds since 1970; -1 while the state is `empty`.
    public internal(set) var startTime: Int64 = -1
    /// When the record was written, in milliseconds since 1970.
    var updateTime: Int64 = -1
    /// Of the newest transaction that was prepared.
    public internal(set) var version = TransactionVersion.one
    /// From this epoch on, the producer has aborted no transaction; nil if that is not known.
    var firstEpochWithoutAbort: Int16?
    /// The user against whose budget the id counts: the first one with a login who has changed it.
    var owner = StateOwner.anonymous

    /// The producer's id, and the one that it had before, if any.
    public var producerIDs: [Int64] {
        guard let previousProducer else { return [producer.id] }
        return [producer.id, previousProducer.id]
    }

    var areEpochsExhausted: Bool { producer.epoch >= Transaction.lastEpoch }

    /// The producer id and epoch of the next transaction.
    var nextProducer: ProducerIDAndEpoch { nextProducerID.map { ProducerIDAndEpoch(id: $0, epoch: 0) } ?? producer }

    /// Whether the present producer has come from this one by one step.
    func follows(_ earlier: ProducerIDAndEpoch) -> Bool {
        if producer.epoch == 0 { return earlier.id == previousProducer?.id && earlier.epoch == Transaction.lastEpoch }
        return earlier.id == producer.id && earlier.epoch == producer.epoch - 1
    }

    /// Takes over what is known of the producer's earlier epochs, after InitProducerId.
    mutating func beginEpoch(after earlier: Transaction?) {
        let known = earlier?.producer.id == producer.id ? earlier?.firstEpochWithoutAbort : nil
        firstEpochWithoutAbort = known ?? producer.epoch
    }

    mutating func add(_ added: PartitionSet, at now: WallTime) {
        precondition(!state.isPrepared, "a prepared transaction has all its partitions")
        if state != .ongoing {
            state = .ongoing
            startTime = now.timestamp
        }
        partitions = partitions.union(added)
    }

    mutating func prepare(isCommit: Bool, _ version: TransactionVersion, at now: WallTime) {
        precondition(!state.isPrepared, "an outcome is decided once")
        if state != .ongoing { startTime = now.timestamp }
        state = isCommit ? .prepareCommit : .prepareAbort
        self.version = version
        if !isCommit { firstEpochWithoutAbort = producer.epoch + 1 }
        guard version == .two, !PlantedBug.epochNotRaised.isOn else { return }
        previousEpoch = producer.epoch
        producer.epoch += 1
    }

    mutating func complete() {
        precondition(state.isPrepared, "only a decided transaction has markers")
        state = state == .prepareCommit ? .completeCommit : .completeAbort
        partitions = PartitionSet()
        if nextProducerID != nil {
            previousProducer = PreviousProducer(id: producer.id, firstEpochWithoutAbort: firstEpochWithoutAbort)
            producer = nextProducer
            nextProducerID = nil
            firstEpochWithoutAbort = producer.epoch
        }
    }
}
