/// The room for the connections of other brokers and of administrators that the limits for clients would refuse.
///
/// They may all share a listener and an address, so a new connection does not show whose it is. It is a *candidate*
/// until its first request after the login. Candidates cannot keep a broker out by staying silent: a new one displaces the
/// oldest of the address that has the most.
///
/// Administrators have only a few seats, and a new one displaces the oldest. So whoever poses as one keeps nobody out.
struct ConnectionReserve<Candidate> {
    private struct Entry {
        let ordinal: UInt64
        let host: String
        let candidate: Candidate
    }

    private static var maximumCandidates: Int { 64 }
    /// One run of `martlet doctor` has several connections to a broker.
    private static var maximumAdministrators: Int { 16 }

    /// For brokers, administrators and candidates together.
    let capacity: Int
    private var brokerCount = 0
    /// The oldest first.
    private var candidates: [Entry] = []
    private var administrators: [Entry] = []

    /// - Parameter descriptors: how many connections of any kind the broker has file descriptors for.
    init(descriptors: Int) { capacity = min(descriptors / 4, Self.maximumCandidates + descriptors / 16) }

    var isFullOfBrokers: Bool { brokerCount >= capacity }

    /// Whether a new candidate has to displace another.
    var isCrowded: Bool {
        candidates.count >= min(Self.maximumCandidates, capacity - brokerCount - administrators.count)
    }

    /// Removes and returns the candidate that has to make room for a new one, if any.
    mutating func makeRoom() -> Candidate? {
        guard isCrowded else { return nil }
        var counts: [String: Int] = [:]
        for entry in candidates { counts[entry.host, default: 0] += 1 }
        let most = counts.values.max()
        guard let index = candidates.firstIndex(where: { counts[$0.host] == most }) else {
            return administrators.isEmpty ? nil : administrators.removeFirst().candidate
        }
        return candidates.remove(at: index).candidate
    }

    /// - Parameter ordinal: identifies the candidate.
    mutating func add(_ candidate: Candidate, ordinal: UInt64, host: String) {
        candidates.append(Entry(ordinal: ordinal, host: host, candidate: candidate))
    }

    func candidate(_ ordinal: UInt64) -> Candidate? { candidates.first { $0.ordinal == ordinal }?.candidate }

    mutating func removeCandidate(_ ordinal: UInt64) -> Candidate? {
        guard let index = candidates.firstIndex(where: { $0.ordinal == ordinal }) else { return nil }
        return candidates.remove(at: index).candidate
    }

    /// Gives a candidate the seat of an administrator. Returns the administrator that has to leave for it, if any.
    mutating func seatAdministrator(_ ordinal: UInt64) -> Candidate? {
        guard let index = candidates.firstIndex(where: { $0.ordinal == ordinal }) else { return nil }
        administrators.append(candidates.remove(at: index))
        let seatCount = min(Self.maximumAdministrators, max(capacity / 2, 1))
        return administrators.count > seatCount ? administrators.removeFirst().candidate : nil
    }

    mutating func administratorDisconnected(_ ordinal: UInt64) { administrators.removeAll { $0.ordinal == ordinal } }

    mutating func brokerConnected() { brokerCount += 1 }
    mutating func brokerDisconnected() { brokerCount -= 1 }
}
