import Authorization
import Bytes
import Logging
import Metadata

/// Who has done something, and from where.
struct AuditActor: Hashable, Sendable {
    let principal: Principal
    let host: String
    let listener: String
}

/// Something that a request wanted, and that the rules do not allow.
struct Refusal: Hashable, Sendable {
    let request: String
    let operation: AclOperation
    let resource: Resource
    let ruling: Ruling
}

enum AuditEvent: Hashable, Sendable {
    case loggedIn(mechanism: String)
    case loginFailed(mechanism: String, reason: String)
    case refused(Refusal, isEnforced: Bool)
    case changed(String, request: String, [Ruling], isConfirmed: Bool)
    /// Stands for logins and refusals of which there were too many different ones in a second.
    case flood

    var name: String {
        switch self {
        case .loggedIn: "login"
        case .loginFailed: "login failed"
        case .refused(_, let isEnforced): isEnforced ? "refused" : "would refuse"
        case .changed(_, _, _, let isConfirmed): isConfirmed ? "changed" : "change not confirmed"
        case .flood: "further logins and refusals"
        }
    }

    fileprivate var fields: [(key: String, text: String)] {
        switch self {
        case .loggedIn(let mechanism): [("mechanism", mechanism)]
        case .loginFailed(let mechanism, let reason): [("mechanism", mechanism), ("reason", reason)]
        case .refused(let refusal, _):
            [
                ("request", refusal.request), ("operation", refusal.operation.name),
                ("resource", "\(refusal.resource)"),
                ("rule", "\(refusal.ruling)"),
            ]
        case .changed(let change, let request, let rulings, _):
            [("request", request), ("change", change), ("rule", rulings.map(\.description).joined(separator: "; "))]
        case .flood: []
        }
    }
}

/// One line of the audit.
struct AuditLine: Sendable {
    let event: AuditEvent
    /// nil for a flood from too many addresses.
    let actor: AuditActor?
    /// Of the first of the equal events, in milliseconds since 1970.
    var time: Int64
    var count = 1

    func metadata(on broker: NodeID) -> LogMetadata {
        let who = actor.map { [("principal", "\($0.principal)"), ("host", $0.host), ("listener", $0.listener)] } ?? []
        let texts = (who + event.fields).map { key, text in
            (key, LogValue.string(String(decoding: text.utf8.prefix(key == "change" ? 65_536 : 1_024), as: UTF8.self)))
        }
        return LogMetadata(texts + [("broker", LogValue(broker.rawValue)), ("count", LogValue(count))])
    }

    func json(on broker: NodeID) -> [UInt8] {
        LogFormat.json.line(
            timeMs: time, level: .info, label: "audit", message: event.name, metadata: metadata(on: broker))
    }
}

/// Makes one line of equal events.
struct AuditTally: Sendable {
    private struct Key: Hashable {
        let event: AuditEvent
        let actor: AuditActor?
    }

    /// So that one client cannot crowd out what others do.
    private static let linesPerHost = 200
    private static let maximumLines = 2_000

    private(set) var lines: [AuditLine] = []
    private var places: [Key: Int] = [:]
    private var linesByHost: [String?: Int] = [:]

    mutating func add(_ line: AuditLine) {
        let key = Key(event: line.event, actor: line.actor)
        if let place = places[key] {
            lines[place].count += line.count
            lines[place].time = min(lines[place].time, line.time)
        } else if lines.count >= AuditTally.maximumLines, line.actor != nil {
            add(AuditLine(event: .flood, actor: nil, time: line.time, count: line.count))
        } else if let actor = line.actor, linesByHost[actor.host, default: 0] >= AuditTally.linesPerHost,
            line.event != .flood
        {
            let host = AuditActor(principal: .everybody, host: actor.host, listener: actor.listener)
            add(AuditLine(event: .flood, actor: host, time: line.time, count: line.count))
        } else {
            places[key] = lines.count
            lines.append(line)
            linesByHost[line.actor?.host, default: 0] += 1
        }
    }
}
