import Admin
import HTTPServer
import PlainText
import TextFormats

/// The parameters of a request: its query, or the members of its body. Each accessor throws a `Problem` that names the parameter.
struct Parameters {
    private let members: [JSON.Member]
    /// In a query everything is a string, and a list repeats its name.
    private let isQuery: Bool

    /// An unknown name is an error: a mistyped `dryRun` must not delete anything.
    init(_ request: HTTPRequest, known: [String]) throws {
        let query = request.target.query.map { JSON.Member($0.name, .string($0.value)) }
        guard !request.body.isEmpty else {
            try self.init(query, isQuery: true, known)
            return
        }
        guard query.isEmpty else { throw Problem(.badRequest, "a request with a body takes no query") }
        do {
            try self.init(JSON(request.body), known: known)
        } catch let error as JSONError {
            throw Problem(.badRequest, "the body is not JSON: \(error)")
        }
    }

    init(_ json: JSON, known: [String]) throws {
        guard let members = json.members else { throw Problem(.badRequest, "a JSON object is expected") }
        try self.init(members, isQuery: false, known)
    }

    private init(_ members: [JSON.Member], isQuery: Bool, _ known: [String]) throws {
        if let unknown = members.first(where: { !known.contains($0.name) }) {
            let others = known.isEmpty ? "none" : known.joined(separator: ", ")
            throw Problem(
                .badRequest, "there is no parameter '\(unknown.name.prefix(100))'; this request has \(others)")
        }
        // null stands for the default, except where that would turn a preview into a change.
        (self.members, self.isQuery) = (members.filter { $0.value != .null || $0.name == "dryRun" }, isQuery)
    }

    /// For use after `??`.
    func missing<Value>(_ name: String) throws -> Value { throw Problem(.badRequest, "'\(name)' is missing") }

    func value<Value>(_ name: String, _ expected: @autoclosure () -> String, _ read: (JSON) throws -> Value?) throws
        -> Value?
    {
        guard let json = members.last(where: { $0.name == name })?.value else { return nil }
        guard let value = try read(json) else { throw Problem(.badRequest, "'\(name)' must be \(expected())") }
        return value
    }

    func list<Value>(_ name: String, of expected: String, atMost limit: Int, _ read: (JSON) throws -> Value?) throws
        -> [Value]?
    {
        let given = members.filter { $0.name == name }
        let items = given.flatMap { $0.value.elements ?? [$0.value] }
        guard items.count <= limit, case let values = try items.compactMap(read), values.count == items.count else {
            throw Problem(.badRequest, "'\(name)' must be a list of at most \(limit) \(expected)")
        }
        return given.isEmpty ? nil : values
    }

    func text(_ name: String) throws -> String? { try value(name, "a string", \.stringValue) }

    func requiredText(_ name: String) throws -> String { try text(name) ?? missing(name) }

    func flag(_ name: String) throws -> Bool {
        try value(name, "true or false") { isQuery ? $0.stringValue.flatMap(Bool.init) : $0.boolValue } ?? false
    }

    func integer<Number: FixedWidthInteger>(_ name: String, in range: ClosedRange<Number>) throws -> Number? {
        try value(name, "a whole number from \(range.lowerBound) to \(range.upperBound)") { integer($0, in: range) }
    }

    func choice<Value>(_ name: String, _ choices: [(String, Value)]) throws -> Value? {
        try value(name, "one of \(choices.map(\.0).joined(separator: ", "))") { json in
            choices.first { $0.0 == json.stringValue }?.1
        }
    }

    /// Milliseconds since 1970.
    func time(_ name: String, nowMs: Int64) throws -> Int64? {
        try value(name, "milliseconds since 1970, a time like 2026-11-25T20:45:56Z, or an age like 15m") { json in
            let text = json.stringValue ?? json.description
            let time = Int64(text) ?? Instant.milliseconds(text) ?? Instant.duration(text).map { max(nowMs - $0, 0) }
            return time.flatMap { $0 < 0 ? nil : $0 }
        }
    }

    func partitions(of topic: String) throws -> PartitionSelection {
        let numbers = try list("partition", of: "partition numbers", atMost: 10_000) { integer($0, in: 0...Int32.max) }
        guard numbers?.isEmpty != true else { throw Problem(.badRequest, "'partition' is empty: leave it out for all") }
        return PartitionSelection(topic: topic, partitions: numbers)
    }

    func positions(atMost limit: Int) throws -> [(partition: Int32, offset: Int64)]? {
        try list("positions", of: "objects with a partition and an offset", atMost: limit) { json in
            guard let partition = integer(json["partition"], in: 0...Int32.max),
                let offset = integer(json["offset"], in: 0...Int64.max)
            else { return nil }
            return (partition, offset)
        }
    }

    private func integer<Number: FixedWidthInteger>(_ json: JSON?, in range: ClosedRange<Number>) -> Number? {
        (isQuery ? json?.stringValue : json?.description).flatMap { Number($0) }.flatMap {
            range.contains($0) ? $0 : nil
        }
    }
}
