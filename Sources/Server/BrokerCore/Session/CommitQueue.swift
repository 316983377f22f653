import MartletCollections

/// The outstanding offset commits of one connection, oldest first. They may finish in any order.
struct CommitQueue {
    typealias Responder = (ClientSession) -> Void

    /// The function that sends each commit's response; nil for a commit that has not finished.
    private var responders = Deque<Responder?>()
    private var firstNumber = 0

    var count: Int { responders.count }

    /// Adds a commit, and returns its number.
    mutating func append() -> Int {
        responders.append(nil)
        return firstNumber + count - 1
    }

    mutating func finish(_ number: Int, with responder: @escaping Responder) {
        responders[number - firstNumber] = responder
    }

    /// Removes the oldest commit, if it has finished.
    mutating func takeFinished() -> Responder? {
        guard !responders.isEmpty, let responder = responders[0] else { return nil }
        _ = responders.popFirst()
        firstNumber += 1
        return responder
    }
}
