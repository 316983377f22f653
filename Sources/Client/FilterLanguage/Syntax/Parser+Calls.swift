import MartletRegularExpressions

/// Functions and macros. As in CEL, `f(x, y)` and `x.f(y)` are the same call.
extension Parser {
    private static let maximumRegularExpressions = 8
    /// For one regular expression and its caches. It also bounds the time for compiling it.
    private static let regularExpressionBytes = 1 << 20

    /// Parses a call from behind its opening parenthesis on.
    ///
    /// - Parameter receiver: what stands before the dot; nil if nothing does.
    mutating func parseCall(of name: Name, on receiver: Operand?) throws(FilterError) -> Operand {
        if let quantifier = Quantifier(rawValue: name.text) {
            guard let receiver, receiver.kind == .dynamic else {
                throw FilterError(
                    "write it after an array, as in items.\(quantifier)(i, i.count > 1)", at: name.position)
            }
            return try parseCondition(of: quantifier, on: receiver)
        }
        var arguments = try parseList(until: ")")
        if let receiver { arguments.insert(receiver, at: 0) }
        let start = name.position.lowerBound
        if let conversion = Conversion(rawValue: name.text) {
            try require(arguments, count: 1, for: name)
            return try call(conversion, argument: arguments[0], from: start)
        }
        if let test = StringTest(rawValue: name.text) {
            try require(arguments, count: 2, for: name)
            try require(arguments[0], toBe: .string)
            if test != .contains { try require(arguments[1], toBe: .string) }
            let expression = Expression.test(arguments[0].expression, test, arguments[1].expression)
            return try combine(arguments, into: expression, kind: .boolean, from: start)
        }
        switch name.text {
        case "matches":
            try require(arguments, count: 2, for: name)
            let expression = try match(of: arguments[0], against: arguments[1])
            return try combine(arguments, into: expression, kind: .boolean, from: start)
        case "has":
            try require(arguments, count: 1, for: name)
            guard arguments[0].path != nil else {
                throw FilterError("has() needs a field, as in has(value.coupon)", at: arguments[0].position)
            }
            testsPresence = true
            return try combine(arguments, into: .has(arguments[0].expression), kind: .boolean, from: start)
        default:
            let names =
                StringTest.allCases.map(\.rawValue) + ["matches", "has"]
                + Quantifier.allCases.map(\.rawValue) + Conversion.allCases.map(\.rawValue)
            throw FilterError(
                "there is no function '\(name.text)'; there are \(names.joined(separator: ", "))", at: name.position)
        }
    }

    /// Parses `NAME, CONDITION)`.
    private mutating func parseCondition(of quantifier: Quantifier, on collection: Operand) throws(FilterError)
        -> Operand
    {
        let name = try parseName(expected: "a name for the element, as in \(quantifier)(i, i.count > 1),")
        try expect(symbol: ",")
        elementVariables.append(ElementVariable(name: name.text, path: collection.path?.appending(.anyElement)))
        let condition = try parseDisjunction()
        elementVariables.removeLast()
        try expect(symbol: ")")
        try require(condition, toBe: .boolean)
        let expression = Expression.quantify(
            quantifier, collection: collection.expression, condition: condition.expression)
        return try combine([collection, condition], into: expression, kind: .boolean)
    }

    private func call(_ conversion: Conversion, argument: Operand, from start: Int) throws(FilterError) -> Operand {
        var expression = Expression.convert(argument.expression, conversion)
        let kind: Operand.Kind
        switch conversion {
        case .int, .double: kind = .number
        case .string: kind = .string
        case .size:
            try require(argument, toBe: .string)
            kind = .number
        case .lowerAscii, .upperAscii:
            try require(argument, toBe: .string)
            kind = .string
        case .timestamp:
            kind = .number
            guard case .literal(let literal) = argument.expression else { break }
            guard let time = literal.asTimestamp else {
                throw FilterError("a time like \"2026-11-25T20:45:56Z\" is expected", at: argument.position)
            }
            expression = .literal(time)
        case .duration:
            kind = .number
            guard case .literal(let literal) = argument.expression else { break }
            guard let duration = literal.asDuration else {
                throw FilterError("a duration like \"90s\", \"1h30m\" or \"7d\" is expected", at: argument.position)
            }
            expression = .literal(duration)
        }
        var converted = try combine([argument], into: expression, kind: kind, from: start)
        converted.isTime = conversion.makesTime
        return converted
    }

    private mutating func match(of subject: Operand, against pattern: Operand) throws(FilterError) -> Expression {
        try require(subject, toBe: .string)
        guard let text = pattern.literalText else {
            throw FilterError("a regular expression in quotes is expected", at: pattern.position)
        }
        regularExpressionCount += 1
        guard regularExpressionCount <= Self.maximumRegularExpressions else {
            throw FilterError(
                "a filter can have at most \(Self.maximumRegularExpressions) regular expressions", at: pattern.position)
        }
        do throws(RegularExpressionError) {
            let compiled = try Pattern(text, memoryLimit: Self.regularExpressionBytes)
            return .matches(subject.expression, compiled)
        } catch {
            throw FilterError("this is no regular expression of RE2: \(error)", at: pattern.position)
        }
    }

    private func require(_ arguments: [Operand], count: Int, for function: Name) throws(FilterError) {
        guard arguments.count != count else { return }
        let usage = count == 1 ? "\(function.text)(X)" : "FIELD.\(function.text)(\"...\")"
        throw FilterError("this function is written as \(usage)", at: function.position)
    }
}

extension Parser.Operand {
    /// The content of a string literal; nil for any other operand.
    fileprivate var literalText: String? {
        guard case .literal(.string(let bytes)) = expression else { return nil }
        return String(decoding: bytes, as: UTF8.self)
    }
}
