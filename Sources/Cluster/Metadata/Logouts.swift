import MartletBytes
import MartletClocks

extension FormatLevel {
    /// Whether the metadata has the sessions of the console that were ended by a logout.
    public var hasLogouts: Bool { self >= .eight }
}

/// One login to the console or the HTTP API.
public struct ConsoleSession: Sendable, Equatable {
    public static let longestLifetimeMs: Int64 = 8 * 3_600_000

    public struct ID: Sendable, Equatable {
        /// In milliseconds since 1970.
        public let begunMs: Int64
        /// Tells apart the sessions that a user begins in one millisecond.
        public let nonce: Int64

        public init(begunMs: Int64, nonce: Int64) {
            self.begunMs = begunMs
            self.nonce = nonce
        }
    }

    public let id: ID
    /// In milliseconds since 1970.
    public let expiryMs: Int64

    public init(id: ID, expiryMs: Int64) {
        self.id = id
        self.expiryMs = expiryMs
    }
}

/// The sessions that one user has ended before their expiry.
///
/// Every user may log in and out, and must not be able to fill the metadata by that. So beyond a limit the oldest logouts
/// give way to a cutoff, which ends all the user's sessions that began no later than theirs.
public struct Logouts: Sendable, Equatable {
    private struct Cutoff: Sendable, Equatable {
        let begunMs: Int64
        /// The latest expiry of the sessions that it stands for.
        let expiryMs: Int64
    }

    static let maximumSessions = 100
    /// A logout is kept for this long after its session's expiry, for brokers whose clocks differ.
    package static let clockMarginMs: Int64 = 3_600_000

    private var sessions: [ConsoleSession] = []
    private var cutoff: Cutoff?

    public init() {}

    public var isEmpty: Bool { sessions.isEmpty && cutoff == nil }

    public func contains(_ session: ConsoleSession) -> Bool { isCutOff(session) || sessions.contains(session) }

    public mutating func add(_ session: ConsoleSession) {
        if !sessions.contains(session) { sessions.append(session) }
        enforceLimit()
    }

    /// These logouts and the other ones.
    public func merging(_ other: Logouts) -> Logouts {
        var merged = self
        if let cutoff = other.cutoff { merged.raiseCutoff(to: cutoff) }
        merged.sessions += other.sessions.filter { !sessions.contains($0) }
        merged.enforceLimit()
        return merged
    }

    public func withoutExpired(at now: WallTime) -> Logouts {
        let limitMs = now.timestamp - Self.clockMarginMs
        var current = self
        current.sessions.removeAll { $0.expiryMs < limitMs }
        if let cutoff, cutoff.expiryMs < limitMs { current.cutoff = nil }
        return current
    }

    private func isCutOff(_ session: ConsoleSession) -> Bool {
        guard let cutoff else { return false }
        return session.id.begunMs <= cutoff.begunMs
    }

    private mutating func enforceLimit() {
        sessions.sort { $0.id.begunMs < $1.id.begunMs }
        while let oldest = sessions.first, sessions.count > Self.maximumSessions || isCutOff(oldest) {
            raiseCutoff(to: Cutoff(begunMs: oldest.id.begunMs, expiryMs: oldest.expiryMs))
            sessions.removeFirst()
        }
    }

    private mutating func raiseCutoff(to other: Cutoff) {
        let own = cutoff ?? other
        cutoff = Cutoff(begunMs: max(own.begunMs, other.begunMs), expiryMs: max(own.expiryMs, other.expiryMs))
    }
}

extension Logouts {
    func encode(into writer: inout ByteWriter) {
        writer.writeUnsignedVarint(UInt32(sessions.count))
        for session in sessions {
            writer.write(session.id.begunMs)
            writer.write(session.id.nonce)
            writer.write(session.expiryMs)
        }
        writer.write(cutoff != nil)
        guard let cutoff else { return }
        writer.write(cutoff.begunMs)
        writer.write(cutoff.expiryMs)
    }

    init(from cursor: inout ByteCursor) throws(DecodeError) {
        sessions = try cursor.elements(minimumSize: 24) { cursor throws(DecodeError) in
            let id = try ConsoleSession.ID(begunMs: cursor.int64(), nonce: cursor.int64())
            return try ConsoleSession(id: id, expiryMs: cursor.int64())
        }
        let hasCutoff = try cursor.bool()
        guard hasCutoff else { return }
        cutoff = try Cutoff(begunMs: cursor.int64(), expiryMs: cursor.int64())
    }
}
