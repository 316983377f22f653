public import MartletBytes
import MartletClocks

/// The current time, by two clocks.
public struct CoordinatorTime: Sendable, Hashable {
    /// Deadlines are set by this clock.
    public var clock: MonotonicTime
    /// Records store this time.
    public var wall: WallTime
    /// What is stored expires by this time. It is before `wall` while the broker doubts its clock.
    public var expiry: WallTime

    /// - Parameter expiry: nil for the same as `wall`.
    public init(clock: MonotonicTime, wall: WallTime, expiry: WallTime? = nil) {
        self.clock = clock
        self.wall = wall
        self.expiry = expiry ?? wall
    }
}

/// Identifies the request to respond to. The coordinator stores it without looking into it.
public struct ReplyToken: Sendable, Hashable {
    public let number: UInt64
    @inlinable public init(_ number: UInt64) { self.number = number }
}

/// A record in a coordinator's log. The newest record of a key replaces all earlier ones. A record without a value
/// deletes the key.
public protocol CoordinatorRecord: Sendable {
    /// Returns the key and the value to store. A nil value deletes the key.
    func encode() throws(EncodeError) -> (key: [UInt8], value: [UInt8]?)
    /// Returns nil for an unknown type of record, which a newer version may have written.
    static func decode(key: ByteCursor, value: ByteCursor?) throws(DecodeError) -> Self?
}

/// The state of one partition of a coordinator's topic, and the decisions that change it.
///
/// A command changes *soft* state (waiting requests, the time of the last heartbeat) and makes *records*. `apply` turns
/// records into *hard* state, in the same way when they are decided on and when the log is read at a restart. Since a
/// record is applied before it is in the log, hard state can be reverted to an earlier `StateVersion`.
public protocol CoordinatorMachine {
    associatedtype Command
    associatedtype Reply
    associatedtype Record: CoordinatorRecord
    /// Identifies a deadline. Setting the same timer again moves its deadline.
    associatedtype Timer: Hashable
    /// Identifies a write whose outcome is reported to the machine, by `ended`.
    associatedtype Note

    /// Whether the machine limits the size of its records by itself, because some of them must never be refused.
    static var boundsItsRecords: Bool { get }

    /// Decides on a command. The request gets a response exactly once, by this call or a later one.
    mutating func handle(_ command: Command, from token: ReplyToken, _ effects: inout Effects<Self>)
    /// Handles a deadline that has passed.
    mutating func expired(_ timer: Timer, _ effects: inout Effects<Self>)
    /// Reports that the write of the note is committed, or why it failed. After a failure the hard state is as it was
    /// before the write.
    mutating func ended(_ note: Note, failure: CoordinatorFailure?, _ effects: inout Effects<Self>)

    /// Applies a record to the hard state.
    mutating func apply(_ record: Record, in version: StateVersion)
    /// Applies a record that counts only once its producer's transaction commits.
    mutating func apply(_ record: Record, pendingFor producerID: Int64, in version: StateVersion)
    /// Commits or drops the pending records of the marker's producer.
    mutating func apply(_ marker: TransactionMarker, in version: StateVersion)
    /// Reports that all records of the log have been applied. The machine starts its timers.
    mutating func loaded(_ effects: inout Effects<Self>)

    /// Reports that everything applied up to this version is committed: it is never reverted.
    mutating func commit(upTo version: StateVersion)
    /// Reverts everything applied after this version, since its records are not in the log.
    mutating func revert(to version: StateVersion)
    /// Responds to the requests in soft state that waited for something that `revert` has just undone.
    mutating func reverted(because failure: CoordinatorFailure, _ effects: inout Effects<Self>)
}

extension CoordinatorMachine {
    public static var boundsItsRecords: Bool { false }

    // For machines whose records are never part of a transaction.
    public mutating func apply(_ record: Record, pendingFor producerID: Int64, in version: StateVersion) {}
    public mutating func apply(_ marker: TransactionMarker, in version: StateVersion) {}
}

/// Numbers the decisions that have records, from 1. State that was loaded from the log has version 0. A batch has the
/// version of its last decision.
public struct StateVersion: Sendable, Hashable, Comparable {
    public let number: UInt64

    public static let loaded = StateVersion(number: 0)

    @inlinable init(number: UInt64) { self.number = number }

    @inlinable var next: StateVersion { StateVersion(number: number + 1) }
    @inlinable var previous: StateVersion { StateVersion(number: number - 1) }

    @inlinable public static func < (left: StateVersion, right: StateVersion) -> Bool { left.number < right.number }
}

/// Collects the results of a decision: records, replies, notes and timers.
public struct Effects<Machine: CoordinatorMachine> {
    public let now: CoordinatorTime
    /// The version that the records of this decision will have.
    @inlinable public var version: StateVersion { current }
    /// Set by a decision whose records are part of a producer's transaction, or that writes a marker and no records.
    public var transaction: TransactionPart?
    @usableFromInline let ids: () -> UUID
    @usableFromInline let deadline: (Machine.Timer) -> MonotonicTime?

    @usableFromInline var current: StateVersion
    @usableFromInline var records: [Machine.Record] = []
    /// The number of records written before each call of `separate`.
    @usableFromInline var separations: [Int] = []
    @usableFromInline var replies: [(token: ReplyToken, reply: Machine.Reply)] = []
    @usableFromInline var notes: [Machine.Note] = []
    @usableFromInline var timers: [(timer: Machine.Timer, deadline: MonotonicTime?)] = []

    @inlinable init(
        now: CoordinatorTime, version: StateVersion, ids: @escaping () -> UUID,
        deadline: @escaping (Machine.Timer) -> MonotonicTime?
    ) {
        self.now = now
        current = version
        self.ids = ids
        self.deadline = deadline
    }

    /// Writes a record to the log. The machine has to apply the record to its own state.
    @inlinable public mutating func write(_ record: Machine.Record) { records.append(record) }

    /// Ends this decision and begins another one with the next version, so that the log may hold the first without the
    /// second. For records that may be too many for one batch and need not be stored together.
    @inlinable public mutating func separate() {
        guard records.count > separations.last ?? 0 else { return }
        separations.append(records.count)
        current = current.next
    }

    /// Sends the reply once everything written so far is committed. If that fails, the request gets the
    /// failure instead.
    @inlinable public mutating func reply(_ token: ReplyToken, _ reply: Machine.Reply) {
        replies.append((token, reply))
    }

    /// Calls the machine's `ended` with this note once everything written so far is committed or has failed.
    @inlinable public mutating func note(_ note: Machine.Note) { notes.append(note) }

    /// - Parameter wait: milliseconds.
    @inlinable public mutating func schedule(_ timer: Machine.Timer, after wait: Int64) {
        timers.append((timer, now.clock + .milliseconds(max(wait, 0))))
    }

    @inlinable public mutating func cancel(_ timer: Machine.Timer) { timers.append((timer, nil)) }

    /// The deadline of a timer as it was before this decision; nil if it is not set.
    @inlinable public func deadline(of timer: Machine.Timer) -> MonotonicTime? { deadline(timer) }

    /// Returns a new unique id.
    @inlinable public func makeID() -> UUID { ids() }
}
