import MartletRecords
import MartletTextFormats

/// Finds the parts of a record, their fields and their elements.
extension Evaluation {
    /// The work of stepping to the next element or header, apart from the bytes that it reads.
    private static let workPerElement = 16

    mutating func value(of variable: RecordVariable) -> Value {
        switch variable {
        case .key: value(of: record.key)
        case .value: value(of: record.value)
        case .keyAsText: text(of: record.key)
        case .valueAsText: text(of: record.value)
        case .headers: .headers
        case .partition: .integer(Int128(record.partition))
        case .offset: .integer(Int128(record.offset))
        case .timestamp, .timestampMs: .integer(Int128(record.timestamp))
        }
    }

    private mutating func value(of part: FilterInput.Part) -> Value {
        switch part {
        case .null: return .null
        case .bytes(let bytes): return .payload(bytes)
        case .decoded(let json):
            let decoded = value(ofJSON: json)
            if case .container = decoded { return .payload(json) }
            return decoded
        case .message(let withDefaults, let withoutDefaults):
            return value(of: FilterInput.Part.decoded(omitsDefaults ? withoutDefaults : withDefaults))
        }
    }

    private mutating func text(of part: FilterInput.Part) -> Value {
        let whole = value(of: part)
        if case .null = whole { return .null }
        return .string(whole.asText ?? part.text)
    }

    // MARK: Selecting

    /// Returns the field or the header with a name, or the element with an index.
    mutating func select(_ key: Value, in container: Value) -> Value {
        if case .headers = container {
            guard let name = key.asText else { return .unknown }
            return header(named: name)
        }
        guard var scanner = scanner(of: container) else { return .unknown }
        defer { finish(scanner) }
        if scanner.isObject {
            guard let name = key.asText else { return .unknown }
            while let member = scanner.next() {
                if isNamed(member, name) { return value(ofJSON: member.value) }
            }
        } else if case .integer(var elementsToSkip) = key, elementsToSkip >= 0 {
            while let element = scanner.next() {
                if elementsToSkip == 0 { return value(ofJSON: element.value) }
                elementsToSkip -= 1
            }
        }
        return .unknown
    }

    /// Of several headers with one name the last one counts, as for Java's `lastHeader`.
    private mutating func header(named name: UnsafeRawBufferPointer) -> Value {
        charge(work: record.headers.byteCount + Self.workPerElement * record.headers.count)
        var found = Value.unknown
        for header in record.headers where header.key.equals(bytes: name) {
            found = header.value.map(Value.string) ?? .null
        }
        return found
    }

    @inline(__always)
    private mutating func isNamed(_ member: JSONScanner.Item, _ name: UnsafeRawBufferPointer) -> Bool {
        guard let quoted = member.name else { return false }
        guard member.isNameEscaped else { return quoted.withoutQuotes.equals(bytes: name) }
        return string(ofJSON: quoted).asText?.equals(bytes: name) == true
    }

    // MARK: Iterating

    /// Visits the elements of an array, or the names of an object's fields or of the headers.
    ///
    /// - Parameter visit: returns false to stop. The strings that it makes are freed when it returns.
    /// - Returns: false if the value is no collection, or if the visit has reached malformed JSON or the limit of work.
    mutating func forEachElement(of collection: Value, visit: (inout Evaluation, Value) -> Bool) -> Bool {
        let olderStrings = arena.count
        if case .headers = collection {
            for header in record.headers {
                charge(work: Self.workPerElement)
                let continues = visit(&self, .string(header.key))
                arena.removeAll(keepingFirst: olderStrings)
                if !continues || isOverLimit { break }
            }
            return !isOverLimit
        }
        guard var scanner = scanner(of: collection) else { return false }
        while !isOverLimit, let item = scanner.next() {
            charge(work: Self.workPerElement)
            let element = value(ofJSON: item.name ?? item.value)
            let continues = visit(&self, element)
            arena.removeAll(keepingFirst: olderStrings)
            if !continues { break }
        }
        finish(scanner)
        return !scanner.isMalformed && !isOverLimit
    }

    /// Whether the record has a field.
    mutating func has(_ path: FieldPath) -> Bool {
        let root = value(of: path.root)
        return has(path.steps[...], in: root)
    }

    private mutating func has(_ steps: ArraySlice<FieldPath.Step>, in container: Value) -> Bool {
        if case .unknown = container { return false }
        guard let step = steps.first else { return true }
        guard !isOverLimit else { return false }
        switch step {
        case .name(let name):
            let field = name.withUnsafeBytes { select(.string($0), in: container) }
            return has(steps.dropFirst(), in: field)
        case .index(let index):
            let element = select(.integer(index), in: container)
            return has(steps.dropFirst(), in: element)
        case .anyElement:
            guard var scanner = scanner(of: container) else { return false }
            defer { finish(scanner) }
            while !isOverLimit, let item = scanner.next() {
                let element = value(ofJSON: item.value)
                if has(steps.dropFirst(), in: element) { return true }
            }
            return false
        }
    }

    // MARK: JSON

    @inline(__always)
    private mutating func scanner(of value: Value) -> JSONScanner? {
        switch value {
        case .payload(let text), .container(let text):
            let scanner = JSONScanner(text)
            // The text may have been white space up to its end.
            if scanner == nil { charge(work: text.count) }
            return scanner
        default: return nil
        }
    }

    private mutating func finish(_ scanner: JSONScanner) {
        charge(work: scanner.position)
        if scanner.isMalformed { hasSeenMalformedJSON = true }
    }

    /// - Parameter text: one JSON value, without white space around it.
    private mutating func value(ofJSON text: UnsafeRawBufferPointer) -> Value {
        switch text.first {
        case UInt8(ascii: "{"), UInt8(ascii: "["): return .container(text)
        case UInt8(ascii: "\""): return string(ofJSON: text)
        case UInt8(ascii: "t") where text.elementsEqual("true".utf8): return .bool(true)
        case UInt8(ascii: "f") where text.elementsEqual("false".utf8): return .bool(false)
        case UInt8(ascii: "n") where text.elementsEqual("null".utf8): return .null
        default:
            charge(work: 8 * text.count)
            if let number = Value(number: text) { return number }
            hasSeenMalformedJSON = true
            return .unknown
        }
    }

    private mutating func string(ofJSON quoted: UnsafeRawBufferPointer) -> Value {
        charge(work: quoted.count / 8)
        guard quoted.hasBackslash else { return .string(quoted.withoutQuotes) }
        charge(work: 4 * (Self.workPerElement + quoted.count))
        var unescaped = Array(quoted)
        guard let token = try? JSONTokenizer.tokens(overwriting: &unescaped).first else {
            hasSeenMalformedJSON = true
            return .unknown
        }
        return .string(arena.copy(unescaped.dropFirst(Int(token.start)).prefix(Int(token.count))))
    }
}

extension UnsafeRawBufferPointer {
    fileprivate var withoutQuotes: UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: baseAddress?.advanced(by: 1), count: Swift.max(count - 2, 0))
    }
}
