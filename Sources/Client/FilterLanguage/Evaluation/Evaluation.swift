/// How much an evaluation may do. A unit is about one byte that is read.
struct WorkLimits {
    static let none = WorkLimits(general: .max, patterns: .max)

    let general: Int
    /// For the worst cases of regular expressions. They have a limit of their own, since they usually need far less.
    let patterns: Int
}

/// The evaluation of an expression for one record.
struct Evaluation {
    /// The work of one operation, apart from the bytes that it reads.
    private static let workPerOperation = 16

    let record: FilterInput
    /// For strings that are made on the way.
    let arena: ByteArena
    private let limits: WorkLimits
    private var work = 0
    private var patternWork = 0
    /// Whether Protobuf's messages are seen without the fields that have their default values.
    private(set) var omitsDefaults = false
    /// The enclosing `exists` and `all`, outermost first.
    private var iterations: [Iteration] = []

    private struct Iteration {
        let element: Value
        /// It differs from `element` only for a Protobuf message.
        var elementWithoutDefaults: Value
    }

    init(of record: FilterInput, arena: ByteArena, limits: WorkLimits) {
        self.record = record
        self.arena = arena
        self.limits = limits
    }

    /// Once this is true, every result is an error.
    var isOverLimit: Bool { work > limits.general || patternWork > limits.patterns }

    var totalWork: Int { work &+ patternWork }

    mutating func charge(work: Int) {
        self.work &+= work
    }

    mutating func value(of expression: Expression) -> Value {
        charge(work: Self.workPerOperation)
        guard !isOverLimit else { return .error(.tooCostly) }
        switch expression {
        case .literal(let literal): return literal
        case .variable(let variable): return value(of: variable)
        case .element(let level):
            return omitsDefaults ? iterations[level].elementWithoutDefaults : iterations[level].element
        case .select(let container, let key):
            let container = value(of: container)
            // In `has(items[index])`, an index that has its default value is still 0.
            let key = omitsDefaults ? value(of: key, omittingDefaults: false) : value(of: key)
            return select(key, in: container)
        case .has(let field): return presence(of: field)
        case .not(let condition):
            let result = value(of: condition)
            guard case .bool(let isTrue) = result else { return Operation.logic.failure(for: result) }
            return .bool(!isTrue)
        case .and(let conditions): return junction(of: conditions, decidedBy: false)
        case .or(let conditions): return junction(of: conditions, decidedBy: true)
        case .compare(let left, let comparison, let right):
            let left = value(of: left)
            let right = value(of: right)
            return compare(left, by: comparison, with: right)
        case .calculate(let left, let operation, let right):
            let left = operand(left)
            let right = operand(right)
            return operation.apply(to: left, and: right)
        case .isAmong(let item, let choices):
            let item = value(of: item)
            return isAmong(item, choices: choices)
        case .isIn(let item, let collection):
            let item = value(of: item)
            let collection = value(of: collection)
            return contains(item, in: collection)
        case .convert(let argument, let conversion):
            let argument = operand(argument)
            return convert(argument, by: conversion)
        case .milliseconds(let time):
            let time = operand(time)
            return milliseconds(of: time)
        case .test(let subject, let test, let argument):
            let argument = operand(argument)
            return search(subject) { evaluation, text in evaluation.apply(test, to: text, argument: argument) }
        case .matches(let subject, let pattern):
            return search(subject) { evaluation, text in evaluation.match(text, against: pattern) }
        case .quantify(let quantifier, let collection, let condition):
            return quantify(quantifier, over: collection, condition: condition)
        case .fieldEquals(let condition): return value(of: condition)
        }
    }

    /// Evaluates an expression whose whole text will be read.
    private mutating func operand(_ expression: Expression) -> Value {
        let result = value(of: expression)
        charge(work: result.asText?.count ?? 0)
        charge(work: result.numberParsingWork)
        return isOverLimit ? .error(.tooCostly) : result
    }

    // MARK: Logic

    /// Combines conditions as CEL's `&&` and `||` do: one decisive condition decides, even if another is an error.
    private struct Junction {
        let decisive: Bool
        private(set) var isDecided = false
        /// The first error, or else `missing`; nil while all conditions are Booleans.
        private var failure: Value?

        init(decidedBy decisive: Bool) { self.decisive = decisive }

        mutating func add(_ value: Value) {
            if case .bool(let isTrue) = value {
                if isTrue == decisive { isDecided = true }
            } else if failure?.asError == nil {
                failure = Operation.logic.failure(for: value)
            }
        }

        var result: Value {
            if isDecided { return .bool(decisive) }
            return failure ?? .bool(!decisive)
        }
    }

    private mutating func junction(of conditions: [Expression], decidedBy decisive: Bool) -> Value {
        var junction = Junction(decidedBy: decisive)
        for condition in conditions where !junction.isDecided { junction.add(value(of: condition)) }
        return junction.result
    }

    private mutating func quantify(_ quantifier: Quantifier, over collection: Expression, condition: Expression)
        -> Value
    {
        var junction = Junction(decidedBy: quantifier == .exists)
        let elements = value(of: collection)
        var withoutDefaults = scannerWithoutDefaults(of: collection)
        let failure = forEachElement(of: elements, for: .quantifier(quantifier)) { evaluation, element in
            var iteration = Iteration(element: element, elementWithoutDefaults: element)
            if let item = withoutDefaults?.next(), case .container = element {
                iteration.elementWithoutDefaults = .container(item.value)
            }
            evaluation.iterations.append(iteration)
            junction.add(evaluation.value(of: condition))
            evaluation.iterations.removeLast()
            return !junction.isDecided
        }
        return failure ?? junction.result
    }

    /// Returns a scanner of the form of an array in which its Protobuf messages have only the fields that are set. Both forms
    /// have the same elements in the same order. It is nil for other collections.
    private mutating func scannerWithoutDefaults(of collection: Expression) -> JSONScanner? {
        guard hasMessage, case .container(let text) = value(of: collection, omittingDefaults: true) else { return nil }
        return JSONScanner(text)
    }

    private var hasMessage: Bool { record.key.isMessage || record.value.isMessage }

    private mutating func value(of expression: Expression, omittingDefaults: Bool) -> Value {
        let omittedDefaults = omitsDefaults
        omitsDefaults = omittingDefaults
        defer { omitsDefaults = omittedDefaults }
        return value(of: expression)
    }

    /// A field that is null is present. A key or a value that is null is not, as in Kafbat. Neither is a field of Protobuf
    /// that is not set, as in CEL. Malformed JSON may hide a field, so its error is passed on.
    private mutating func presence(of field: Expression) -> Value {
        switch (field, value(of: field, omittingDefaults: hasMessage)) {
        case (_, .missing), (.variable, .null), (.variable, .error(.noTimestamp)): return .bool(false)
        case (_, .error(let error)): return .error(error)
        default: return .bool(true)
        }
    }

    // MARK: Comparisons

    mutating func compare(_ left: Value, by comparison: Comparison, with right: Value) -> Value {
        // A long text is read to its end only beside another long one.
        let numberBytes = Value.maximumNumberBytes
        charge(work: min(left.asText?.count ?? numberBytes, right.asText?.count ?? numberBytes) / 8)
        charge(work: left.numberParsingWork + right.numberParsingWork)
        if left.mayBeDateAndTime { charge(work: 2 * Value.timeParsingWork) }
        return comparison.apply(to: left, and: right)
    }

    private mutating func isAmong(_ item: Value, choices: [Expression]) -> Value {
        guard item.isPresent else { return item }
        var junction = Junction(decidedBy: true)
        for choice in choices where !junction.isDecided {
            let choice = value(of: choice)
            junction.add(compare(item, by: .equal, with: choice))
        }
        return junction.result
    }

    /// Whether an array has the item, or an object or the headers have it as a name.
    private mutating func contains(_ item: Value, in collection: Value) -> Value {
        guard item.isPresent else { return Operation.membership.failure(for: item, and: collection) }
        var junction = Junction(decidedBy: true)
        let failure = forEachElement(of: collection, for: .membership) { evaluation, element in
            junction.add(evaluation.compare(item, by: .equal, with: element))
            return !junction.isDecided
        }
        return failure ?? junction.result
    }

    // MARK: Searching in text

    /// Applies a test to a text. If that is false and the text is still JSON, applies it again without JSON's escapes.
    @inline(__always)
    private mutating func search(_ subject: Expression, by test: (inout Evaluation, Value) -> Value) -> Value {
        let text = operand(subject)
        let result = test(&self, text)
        guard case .bool(false) = result, text.asText?.hasBackslash == true else { return result }
        guard let unescaped = unescapedText(of: subject) else { return result }
        return test(&self, unescaped)
    }

    /// Returns nil unless the text of an expression has escapes of JSON. A string in a field has lost them already.
    private mutating func unescapedText(of expression: Expression) -> Value? {
        if case .convert(let argument, let conversion) = expression {
            guard let text = unescapedText(of: argument) else { return nil }
            return convert(text, by: conversion)
        }
        let escaped: UnsafeRawBufferPointer? =
            switch (expression, value(of: expression)) {
            case (_, .container(let text)): text
            case (.variable, let whole), (.select(.variable(.headers), _), let whole): whole.asText
            default: nil
            }
        charge(work: 4 * (escaped?.count ?? 0))
        guard let text = escaped?.withoutJSONEscapes else { return nil }
        return .string(arena.copy(text))
    }

    private mutating func apply(_ test: StringTest, to subject: Value, argument: Value) -> Value {
        if test == .contains, case .container = subject { return contains(argument, in: subject) }
        // Avro and Protobuf store strings as they are, so a text can be found without the schema.
        if test == .contains, case .undecodable(let bytes) = subject, let part = argument.asText {
            charge(work: bytes.count)
            if bytes.contains(bytes: part) { return .bool(true) }
        }
        guard let text = subject.asText, let part = argument.asText else {
            return Operation.test(test).failure(for: subject, and: argument)
        }
        switch test {
        case .contains: return .bool(text.contains(bytes: part))
        case .startsWith: return .bool(text.starts(with: part))
        case .endsWith: return .bool(text.suffix(part.count).elementsEqual(part))
        }
    }

    private mutating func match(_ subject: Value, against pattern: Pattern) -> Value {
        guard let text = subject.asText else { return Operation.matching.failure(for: subject) }
        charge(work: text.count * pattern.literalCount)
        guard pattern.mayOccur(in: text) else { return .bool(false) }
        // RE2 cannot be interrupted, so its worst case is charged in advance.
        patternWork &+= (text.count + 1) * pattern.programSize
        guard !isOverLimit else { return .error(.tooCostly) }
        return .bool(pattern.occurs(in: text))
    }

    // MARK: Conversions

    private mutating func convert(_ argument: Value, by conversion: Conversion) -> Value {
        if conversion.makesTime { charge(work: Value.timeParsingWork) }
        let arena = arena
        let converted: Value? =
            switch conversion {
            case .size: size(of: argument)
            case .double: argument.asDouble.map(Value.double)
            case .string: string(of: argument)
            case .int: wholePart(of: argument)
            case .timestamp: argument.asTimestamp
            case .duration: argument.asDuration
            case .lowerAscii: argument.asText.map { .string(arena.copy($0.lazy.map(\.asciiLowercased))) }
            case .upperAscii: argument.asText.map { .string(arena.copy($0.lazy.map(\.asciiUppercased))) }
            }
        if let converted { return converted }
        let hasRightKind = argument.kind == .string || conversion == .timestamp && argument.kind == .number
        return hasRightKind
            ? .error(.invalidArgument(conversion)) : Operation.conversion(conversion).failure(for: argument)
    }

    private mutating func milliseconds(of time: Value) -> Value {
        guard time.asText != nil, time.asNumber == nil else { return time }
        charge(work: Value.timeParsingWork)
        return time.asTimestamp ?? time.asDuration ?? .error(.notTime)
    }

    private func wholePart(of argument: Value) -> Value? {
        guard case .double(let double) = argument.asNumber else { return argument.asNumber }
        return Int128(exactly: double.rounded(.towardZero)).map(Value.integer) ?? .error(.overflow)
    }

    /// Counts the elements of a collection, or the Unicode code points of a text.
    private mutating func size(of argument: Value) -> Value {
        var count: Int128 = 0
        let failure = forEachElement(of: argument, for: .conversion(.size)) { _, _ in
            count += 1
            return true
        }
        guard let failure else { return .integer(count) }
        // A log line may begin like an array, but a truncated object is no text.
        if case .payload(let text) = argument, JSONScanner(text)?.isObject == true { return failure }
        guard let text = argument.asText else { return failure }
        return .integer(Int128(text.count { !UTF8.isContinuation($0) }))
    }

    func string(of argument: Value) -> Value? {
        switch argument {
        case .string(let text), .payload(let text), .container(let text): return .string(text)
        case .bool(let flag): return .string(arena.copy(String(flag).utf8))
        case .integer(let integer): return .string(arena.copy(String(integer).utf8))
        case .double(let double):
            let text = String(double)
            return .string(arena.copy(text.utf8.dropLast(text.hasSuffix(".0") ? 2 : 0)))
        case .missing, .error, .null, .undecodable, .headers: return nil
        }
    }
}
