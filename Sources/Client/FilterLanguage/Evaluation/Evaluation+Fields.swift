import MartletRecords
import MartletTextFormats

/// Finds the parts of a record, their fields and their elements.
extension Evaluation {
    /// The work of stepping to the next element or header, apart from the bytes that it reads.
    static let workPerElement = 16
    /// Kafka's NO_TIMESTAMP. As a number it would be older than any time.
    private static let noTimestamp: Int64 = -1

    mutating func value(of variable: RecordVariable) -> Value {
        switch variable {
        case .key: value(of: record.key)
        case .value: value(of: record.value)
        case .keyAsText: text(of: record.key)
        case .valueAsText: text(of: record.value)
        case .headers: .headers
        case .partition: .integer(Int128(record.partition))
        case .offset: .integer(Int128(record.offset))
        case .timestamp where record.timestamp == Self.noTimestamp: .error(.noTimestamp)
        case .timestamp, .timestampMs: .integer(Int128(record.timestamp))
        }
    }

    private mutating func value(of part: FilterInput.Part) -> Value {
        switch part {
        case .null: return .null
        case .bytes(let bytes): return .payload(bytes)
        case .undecodable(let bytes): return .undecodable(bytes)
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
        guard whole.kind != nil else { return whole }
        return .string(whole.asText ?? part.text)
    }

    // MARK: Selecting

    /// Returns the field or the header with a name, or the element with an index.
    mutating func select(_ key: Value, in container: Value) -> Value {
        guard key.kind == .string || key.kind == .number else {
            return Operation.selection.failure(for: container, and: key)
        }
        if case .headers = container, let name = string(of: key)?.asText { return header(named: name) }
        guard var scanner = scanner(of: container) else {
            if case .payload = container { return .error(.notJSON) }
            return Operation.selection.failure(for: container, and: key)
        }
        defer { charge(work: scanner.position) }
        // A name may be a number, since JSON has the numeric keys of a Protobuf map as strings.
        if scanner.isObject, let name = string(of: key)?.asText {
            while let member = scanner.next() {
                if isNamed(member, name) { return value(ofJSON: member.value) }
            }
        } else {
            charge(work: key.numberParsingWork)
            guard var elementsToSkip = key.asInteger, elementsToSkip >= 0 else { return .error(.invalidIndex) }
            while let element = scanner.next() {
                if elementsToSkip == 0 { return value(ofJSON: element.value) }
                elementsToSkip -= 1
            }
        }
        return scanner.isMalformed ? .error(.malformedJSON) : .missing
    }

    /// Of several headers with one name the last one counts, as for Java's `lastHeader`.
    private mutating func header(named name: UnsafeRawBufferPointer) -> Value {
        charge(work: record.headers.byteCount + Self.workPerElement * record.headers.count)
        var found = Value.missing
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
    /// - Returns: the operation's result if the value is no collection, or if the visit has reached malformed JSON or
    ///   the limit of work; otherwise nil.
    mutating func forEachElement(
        of collection: Value, for operation: Operation, visit: (inout Evaluation, Value) -> Bool
    ) -> Value? {
        let olderStrings = arena.count
        if case .headers = collection {
            for header in record.headers {
                charge(work: Self.workPerElement)
                let continues = visit(&self, .string(header.key))
                arena.removeAll(keepingFirst: olderStrings)
                if !continues || isOverLimit { break }
            }
            return isOverLimit ? .error(.tooCostly) : nil
        }
        guard var scanner = scanner(of: collection) else { return operation.failure(for: collection) }
        while !isOverLimit, let item = scanner.next() {
            charge(work: Self.workPerElement)
            let element = value(ofJSON: item.name ?? item.value)
            let continues = visit(&self, element)
            arena.removeAll(keepingFirst: olderStrings)
            if !continues { break }
        }
        charge(work: scanner.position)
        if scanner.isMalformed { return .error(.malformedJSON) }
        return isOverLimit ? .error(.tooCostly) : nil
    }

    /// Whether the record has a field.
    mutating func has(_ field: NamedField) -> Bool {
        switch field {
        case .path(let path):
            let root = value(of: path.root)
            return has(path.steps[...], in: root)
        case .ofCondition(let condition): return hasField(of: condition)
        }
    }

    private mutating func has(_ steps: ArraySlice<FieldPath.Step>, in container: Value) -> Bool {
        guard container.isPresent else { return false }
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
            defer { charge(work: scanner.position) }
            while !isOverLimit, let item = scanner.next() {
                let element = value(ofJSON: item.value)
                if has(steps.dropFirst(), in: element) { return true }
            }
            return false
        }
    }

    // MARK: JSON

    @inline(__always)
    mutating func scanner(of value: Value) -> JSONScanner? {
        switch value {
        case .payload(let text), .container(let text):
            let scanner = JSONScanner(text)
            // The text may have been white space up to its end.
            if scanner == nil { charge(work: text.count) }
            return scanner
        default: return nil
        }
    }

    /// - Parameter text: one JSON value, without white space around it.
    mutating func value(ofJSON text: UnsafeRawBufferPointer) -> Value {
        switch text.first {
        case UInt8(ascii: "{"), UInt8(ascii: "["): return .container(text)
        case UInt8(ascii: "\""): return string(ofJSON: text)
        case UInt8(ascii: "t") where text.elementsEqual("true".utf8): return .bool(true)
        case UInt8(ascii: "f") where text.elementsEqual("false".utf8): return .bool(false)
        case UInt8(ascii: "n") where text.elementsEqual("null".utf8): return .null
        default:
            charge(work: 8 * text.count)
            return Value(number: text) ?? .error(.malformedJSON)
        }
    }

    mutating func string(ofJSON quoted: UnsafeRawBufferPointer) -> Value {
        charge(work: quoted.count / 8)
        guard quoted.hasBackslash else { return .string(quoted.withoutQuotes) }
        charge(work: 4 * (Self.workPerElement + quoted.count))
        var unescaped = Array(quoted)
        guard let token = try? JSONTokenizer.tokens(overwriting: &unescaped).first else {
            return .error(.malformedJSON)
        }
        return .string(arena.copy(unescaped.dropFirst(Int(token.start)).prefix(Int(token.count))))
    }
}

extension UnsafeRawBufferPointer {
    fileprivate var withoutQuotes: UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: baseAddress?.advanced(by: 1), count: Swift.max(count - 2, 0))
    }
}
