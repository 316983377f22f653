import MartletPlainText
import MartletRegularExpressions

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
    private static let workPerTimestamp = 1_000

    let record: FilterInput
    /// For strings that are made on the way.
    let arena: ByteArena
    var hasSeenMalformedJSON = false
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

    /// Once this is true, every result is unknown.
    var isOverLimit: Bool { work > limits.general || patternWork > limits.patterns }

    var totalWork: Int { work &+ patternWork }

    mutating func charge(work: Int) {
        self.work &+= work
    }

    mutating func value(of expression: Expression) -> Value {
        charge(work: Self.workPerOperation)
        guard !isOverLimit else { return .unknown }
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
            guard case .bool(let isTrue) = value(of: condition) else { return .unknown }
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
        case .test(let subject, let test, let argument):
            let subject = operand(subject)
            let argument = operand(argument)
            return apply(test, to: subject, argument: argument)
        case .matches(let subject, let regularExpression, _):
            let subject = value(of: subject)
            return match(subject, against: regularExpression)
        case .quantify(let quantifier, let collection, let condition):
            return quantify(quantifier, over: collection, condition: condition)
        }
    }

    /// Evaluates an expression whose whole text will be read.
    private mutating func operand(_ expression: Expression) -> Value {
        let result = value(of: expression)
        charge(work: result.asText?.count ?? 0)
        charge(work: result.numberParsingWork)
        return isOverLimit ? .unknown : result
    }

    // MARK: Logic

    /// Combines conditions as CEL's `&&` and `||` do: one decisive condition decides, even if another is unknown.
    private struct Junction {
        let decisive: Bool
        private(set) var isDecided = false
        private var hasUnknown = false

        init(decidedBy decisive: Bool) { self.decisive = decisive }

        mutating func add(_ value: Value) {
            if case .bool(let isTrue) = value {
                if isTrue == decisive { isDecided = true }
            } else {
                hasUnknown = true
            }
        }

        var result: Value {
            if isDecided { return .bool(decisive) }
            return hasUnknown ? .unknown : .bool(!decisive)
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
        let isCollection = forEachElement(of: elements) { evaluation, element in
            var iteration = Iteration(element: element, elementWithoutDefaults: element)
            if let item = withoutDefaults?.next(), case .container = element {
                iteration.elementWithoutDefaults = .container(item.value)
            }
            evaluation.iterations.append(iteration)
            junction.add(evaluation.value(of: condition))
            evaluation.iterations.removeLast()
            return !junction.isDecided
        }
        return isCollection ? junction.result : .unknown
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
    /// that is not set, as in CEL. Malformed JSON may hide a field, so its absence is unknown.
    private mutating func presence(of field: Expression) -> Value {
        let wasMalformed = hasSeenMalformedJSON
        hasSeenMalformedJSON = false
        defer { hasSeenMalformedJSON = hasSeenMalformedJSON || wasMalformed }
        switch (field, value(of: field, omittingDefaults: hasMessage)) {
        case (_, .unknown): return hasSeenMalformedJSON ? .unknown : .bool(false)
        case (.variable, .null): return .bool(false)
        default: return .bool(true)
        }
    }

    // MARK: Comparisons

    private mutating func compare(_ left: Value, by comparison: Comparison, with right: Value) -> Value {
        // A long text is read to its end only beside another long one.
        let numberBytes = Value.maximumNumberBytes
        charge(work: min(left.asText?.count ?? numberBytes, right.asText?.count ?? numberBytes) / 8)
        charge(work: left.numberParsingWork + right.numberParsingWork)
        return comparison.apply(to: left, and: right)
    }

    private mutating func isAmong(_ item: Value, choices: [Expression]) -> Value {
        var junction = Junction(decidedBy: true)
        for choice in choices where !junction.isDecided {
            let choice = value(of: choice)
            junction.add(compare(item, by: .equal, with: choice))
        }
        return junction.result
    }

    /// Whether an array has the item, or an object or the headers have it as a name.
    private mutating func contains(_ item: Value, in collection: Value) -> Value {
        var junction = Junction(decidedBy: true)
        let isCollection = forEachElement(of: collection) { evaluation, element in
            junction.add(evaluation.compare(item, by: .equal, with: element))
            return !junction.isDecided
        }
        return isCollection ? junction.result : .unknown
    }

    // MARK: Functions

    private mutating func apply(_ test: StringTest, to subject: Value, argument: Value) -> Value {
        if test == .contains, case .container = subject { return contains(argument, in: subject) }
        guard let text = subject.asText, let part = argument.asText else { return .unknown }
        switch test {
        case .contains: return .bool(text.contains(bytes: part))
        case .startsWith: return .bool(text.starts(with: part))
        case .endsWith: return .bool(text.suffix(part.count).elementsEqual(part))
        }
    }

    private mutating func match(_ subject: Value, against regularExpression: RegularExpression) -> Value {
        guard let text = subject.asText else { return .unknown }
        // RE2 cannot be interrupted, so its worst case is charged in advance.
        patternWork &+= (text.count + 1) * regularExpression.programSize
        guard !isOverLimit else { return .unknown }
        return .bool(text.withMemoryRebound(to: UInt8.self, regularExpression.occurs))
    }

    private mutating func convert(_ argument: Value, by conversion: Conversion) -> Value {
        switch conversion {
        case .size: return size(of: argument)
        case .double: return argument.asDouble.map(Value.double) ?? .unknown
        case .string: return string(of: argument)
        case .int:
            if case .integer(let integer) = argument.asNumber { return .integer(integer) }
            guard let double = argument.asDouble, let integer = Int128(exactly: double.rounded(.towardZero)) else {
                return .unknown
            }
            return .integer(integer)
        case .timestamp:
            charge(work: Self.workPerTimestamp)
            guard let text = argument.asText else { return .unknown }
            guard let time = Instant.milliseconds(String(decoding: text, as: UTF8.self)) else { return .unknown }
            return .integer(Int128(time))
        case .lowerAscii:
            guard let text = argument.asText else { return .unknown }
            return .string(arena.copy(text.lazy.map(\.asciiLowercased)))
        case .upperAscii:
            guard let text = argument.asText else { return .unknown }
            return .string(arena.copy(text.lazy.map(\.asciiUppercased)))
        }
    }

    /// Counts the elements of a collection, or the Unicode code points of a text.
    private mutating func size(of argument: Value) -> Value {
        var count: Int128 = 0
        let isCollection = forEachElement(of: argument) { _, _ in
            count += 1
            return true
        }
        if isCollection { return .integer(count) }
        guard let text = argument.asText else { return .unknown }
        return .integer(Int128(text.count { !UTF8.isContinuation($0) }))
    }

    private mutating func string(of argument: Value) -> Value {
        switch argument {
        case .string(let text), .payload(let text), .container(let text): .string(text)
        case .bool(let flag): .string(arena.copy(String(flag).utf8))
        case .integer(let integer): .string(arena.copy(String(integer).utf8))
        case .double(let double): .string(arena.copy(String(double).utf8))
        case .unknown, .null, .headers: .unknown
        }
    }
}
