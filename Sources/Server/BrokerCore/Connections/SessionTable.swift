/// The sessions of one shard, by number. Numbers are not reused.
struct SessionTable {
    /// The lower bits of a session's number are its place in `places`. The upper bits count the opened sessions, so that
    /// no number is reused.
    private static let placeBits: UInt64 = 24

    private var places: [ClientSession?] = []
    private var free: [Int] = []
    private var opened: UInt64 = 0

    var all: some Sequence<ClientSession> { places.lazy.compactMap { $0 } }

    subscript(number: UInt64) -> ClientSession? {
        let place = SessionTable.place(number)
        guard place < places.count, let session = places[place], session.identity.number == number else { return nil }
        return session
    }

    private static func place(_ number: UInt64) -> Int { Int(number & (1 << placeBits - 1)) }

    /// Adds the session that `make` creates with the number that it is given, which is never 0.
    mutating func open(_ make: (UInt64) -> ClientSession) -> ClientSession {
        let place = free.popLast() ?? places.count
        precondition(place < 1 << SessionTable.placeBits, "more connections than a process has descriptors")
        opened += 1
        let session = make(opened << SessionTable.placeBits | UInt64(place))
        if place == places.count { places.append(session) } else { places[place] = session }
        return session
    }

    mutating func remove(_ number: UInt64) {
        guard self[number] != nil else { return }
        let place = SessionTable.place(number)
        places[place] = nil
        free.append(place)
    }
}
