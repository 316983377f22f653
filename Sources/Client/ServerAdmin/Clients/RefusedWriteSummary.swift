import MartletKafkaMessages
import MartletKafkaProtocol
import MartletPlainText

/// The refused writes that have the same client id, user, topic and error, on all shards of all brokers.
struct RefusedWriteSummary {
    struct Key: Hashable {
        let clientID: String
        let principal: String
        let topic: String?
        let error: ErrorCode
    }

    let key: Key
    private let newest: DescribeUsageResponse.RefusedWrites
    private let hosts: [String]
    private let count: Int64

    /// Adds up the brokers' rows. The summary with the most recent refusal comes first.
    static func summarize(_ rows: [DescribeUsageResponse.RefusedWrites]) -> [RefusedWriteSummary] {
        let groups = Dictionary(grouping: rows) { row in
            Key(
                clientID: row.clientId, principal: row.principal, topic: row.topic,
                error: ErrorCode(rawValue: row.lastError))
        }
        let summaries = groups.compactMap { key, rows -> RefusedWriteSummary? in
            guard let newest = rows.min(by: { $0.ageMs < $1.ageMs }) else { return nil }
            let count: Int64 = rows.reduce(0) { $0 &+ $1.count }
            return RefusedWriteSummary(key: key, newest: newest, hosts: Set(rows.map(\.host)).sorted(), count: count)
        }
        return summaries.sorted { $0.newest.ageMs < $1.newest.ageMs }
    }

    /// A printable sentence without its full stop. It begins with the count.
    var text: String {
        let destination = key.topic.map { " to \($0)" } ?? ""
        let sentence = """
            \(counted(count, "write"))\(destination) by client '\(key.clientID)' (\(key.principal) at \(named(hosts))) \
            \(count == 1 ? "was" : "were") refused with \(key.error), most recently \(Waiting.text(newest.ageMs)) ago: \
            \(newest.reason)
            """
        return sentence.printable
    }

    /// What to do about it, in whole sentences.
    func advice(for library: ClientLibrary) -> String {
        switch key.error {
        case .notEnoughReplicas:
            "Write to the source of a mirrored topic, or promote its mirror. For another topic, check its leaders."
        case .policyViolation:
            """
            Find the program that keeps using a new group.id, producer or transactional.id, and correct it. Then delete \
            its groups and their settings, or let its ids expire. If a budget is too small for the state that is needed, \
            raise martlet.state.max.bytes.
            """
        case .shareSessionLimitReached:
            "Close the workers that are not needed, or raise group.share.max.share.sessions."
        case .messageTooLarge where key.topic == nil:
            "Send smaller requests, or raise socket.request.max.bytes and max.message.bytes."
        default:
            ClientHint.advice(about: key.error, library: library) ?? "Remove the cause, and write the records again."
        }
    }
}
