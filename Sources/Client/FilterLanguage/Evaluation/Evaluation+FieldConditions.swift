import MartletTextFormats

/// Evaluates the short form `FIELD=VALUE`.
extension Evaluation {
    private typealias FieldTest = (inout Evaluation, _ field: Value) -> Bool

    mutating func value(of condition: FieldCondition) -> Value {
        let whole = value(of: RecordVariable.value)
        switch whole {
        case .null: return .bool(false)
        case .undecodable: return .error(.undecodable)
        case .payload(let json):
            // Most records are ruled out without reading their fields. That must not hide that one is no JSON, or truncated.
            if let error = json.errorInJSONBrackets { return .error(error) }
            guard condition.mayBeMet(by: json) else { return .bool(false) }
        default: return .error(.notJSON)
        }
        do throws(EvaluationError) {
            let isMet = try hasField(at: condition.path, in: whole) { evaluation, field in
                evaluation.isEqual(field, toValueOf: condition)
            }
            return .bool(isMet)
        } catch {
            return .error(error)
        }
    }

    /// Whether the record has the field of a condition, with any value.
    mutating func hasField(of condition: FieldCondition) -> Bool {
        let whole = value(of: RecordVariable.value)
        guard case .payload(let json) = whole, condition.mayBePresent(in: json) else { return false }
        let isPresent = try? hasField(at: condition.path, in: whole) { _, _ in true }
        return isPresent == true
    }

    /// A string is compared by its text, even if it spells a number: `total=12.5` does not find `"12.50"`.
    private mutating func isEqual(_ field: Value, toValueOf condition: FieldCondition) -> Bool {
        if case .string(let text) = field { return condition.text.equals(text) }
        guard let literal = condition.literal else { return false }
        guard case .bool(let isEqual) = compare(field, by: .equal, with: literal) else { return false }
        return isEqual
    }

    // MARK: Following a path

    /// Whether a path leads to a field that passes a test.
    ///
    /// - Throws: if the search reaches malformed JSON or the limit of work before such a field.
    private mutating func hasField(at path: DottedPath, in start: Value, depth: Int = 0, where test: FieldTest)
        throws(EvaluationError) -> Bool
    {
        if let error = start.asError { throw error }
        if path.isEmpty, test(&self, start) { return true }
        guard var scanner = scanner(of: start) else { return false }
        if scanner.isObject, path.isEmpty { return false }
        // The path does not bound the recursion, since an array may take no step of it.
        guard depth < JSONTokenizer.maximumDepth else { throw .malformedJSON }
        let olderStrings = arena.count
        var index = 0
        while let item = scanner.next() {
            charge(work: Self.workPerElement + item.value.count)
            guard !isOverLimit else { throw .tooCostly }
            let isFound =
                if let name = item.name {
                    try hasField(at: path, inMember: item.value, named: name, depth: depth + 1, where: test)
                } else {
                    try hasField(at: path, inElement: item.value, index: index, depth: depth + 1, where: test)
                }
            if isFound { return true }
            arena.removeAll(keepingFirst: olderStrings)
            index += 1
        }
        if scanner.isMalformed { throw .malformedJSON }
        return false
    }

    private mutating func hasField(
        at path: DottedPath, inMember json: UnsafeRawBufferPointer, named quotedName: UnsafeRawBufferPointer,
        depth: Int, where test: FieldTest
    ) throws(EvaluationError) -> Bool {
        let name = string(ofJSON: quotedName)
        guard let rest = name.asText.flatMap(path.rest(after:)) else { return false }
        let member = value(ofJSON: json)
        return try hasField(at: rest, in: member, depth: depth, where: test)
    }

    /// A path goes through all elements of an array, also at its end, unless it has an index in brackets there.
    private mutating func hasField(
        at path: DottedPath, inElement json: UnsafeRawBufferPointer, index: Int, depth: Int, where test: FieldTest
    ) throws(EvaluationError) -> Bool {
        if let step = path.leadingIndex {
            guard step.index == index else { return false }
            let element = value(ofJSON: json)
            return try hasField(at: step.rest, in: element, depth: depth, where: test)
        }
        let element = value(ofJSON: json)
        if let step = path.leadingNumber, step.index == index {
            let isFound = try hasField(at: step.rest, in: element, depth: depth, where: test)
            if isFound { return true }
        }
        return try hasField(at: path, in: element, depth: depth, where: test)
    }
}
