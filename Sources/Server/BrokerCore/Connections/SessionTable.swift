/// The sessions of one shard, by number. Numbers are not reused.
struct SessionTable {
    /// The lower bits of a session's number are its index in `sessions`. The upper bits count the opened sessions, so
    /// that no number is reused.
    private static let indexBits: UInt64 = 24

    private var sessions: [ClientSession?] = []
    private var freeIndices: [Int] = []
    private var opened: UInt64 = 0

    var all: some Sequence<ClientSession> { sessions.lazy.compactMap { $0 } }

    subscript(number: UInt64) -> ClientSession? {
        let index = SessionTable.index(of: number)
        guard index < sessions.count, let session = sessions[index], session.identity.number == number else {
            return nil
        }
        return session
    }

    private static func index(of number: UInt64) -> Int { Int(number & (1 << indexBits - 1)) }

    /// Adds the session that `make` creates with the number that it is given, which is never 0.
    mutating func open(_ make: (UInt64) -> ClientSession) -> ClientSession {
        let index = freeIndices.popLast() ?? sessions.count
        precondition(index < 1 << SessionTable.indexBits, "more connections than a process has descriptors")
        opened += 1
        let session = make(opened << SessionTable.indexBits | UInt64(index))
        if index == sessions.count { sessions.append(session) } else { sessions[index] = session }
        return session
    }

    mutating func remove(_ number: UInt64) {
        guard self[number] != nil else { return }
        let index = SessionTable.index(of: number)
        sessions[index] = nil
        freeIndices.append(index)
    }
}
