import Glibc

/// The result of an expression. It owns none of the bytes that it points to.
enum Value {
    /// The record lacks a field, or has null where an operation needs more. That is ordinary, and is not reported.
    case missing
    case error(EvaluationError)
    case null
    case bool(Bool)
    /// Ids are often unsigned, or have 20 digits. As a `Double` such an id would be equal to its neighbours.
    case integer(Int128)
    case double(Double)
    /// UTF-8 without escapes, or any bytes.
    case string(UnsafeRawBufferPointer)
    /// A whole key or value. It is a string, unless it is asked for its fields or elements: a log line can begin with `[`.
    case payload(UnsafeRawBufferPointer)
    /// The text of a JSON object or array inside a payload.
    case container(UnsafeRawBufferPointer)
    /// The stored bytes of a key or value that cannot be decoded.
    case undecodable(UnsafeRawBufferPointer)
    case headers

    var isPresent: Bool {
        switch self {
        case .missing, .error: false
        default: true
        }
    }

    /// The error that an operation on this value results in.
    var asError: EvaluationError? {
        switch self {
        case .error(let error): error
        case .undecodable: .undecodable
        default: nil
        }
    }

    var kind: EvaluationError.Kind? {
        switch self {
        case .missing, .error, .null, .undecodable: nil
        case .bool: .boolean
        case .integer, .double: .number
        case .string, .payload: .string
        case .container(let text): text.first == UInt8(ascii: "[") ? .array : .object
        case .headers: .object
        }
    }

    /// Whether this is a whole key or value of at most eight bytes that is no text.
    fileprivate var mayBeBinaryNumber: Bool {
        guard case .payload(let bytes) = self, bytes.count <= 8 else { return false }
        return bytes.contains { $0 < UInt8(ascii: "\t") } || String(validating: bytes, as: UTF8.self) == nil
    }

    var asText: UnsafeRawBufferPointer? {
        switch self {
        case .string(let text), .payload(let text): text
        default: nil
        }
    }

    /// The number that this value is, or that its text spells.
    ///
    /// Headers are always text, and so are Protobuf's 64-bit integers and most decimals in JSON.
    var asNumber: Value? {
        switch self {
        case .integer, .double: self
        case .string(let text), .payload(let text): Value(number: text)
        default: nil
        }
    }

    var asDouble: Double? {
        switch asNumber {
        // Converting 64 bits is one instruction, and converting 128 bits is many.
        case .integer(let integer): Int64(exactly: integer).map { Double($0) } ?? Double(integer)
        case .double(let double): double
        default: nil
        }
    }

    /// The integer that this value is equal to.
    var asInteger: Int128? {
        switch asNumber {
        case .integer(let integer): integer
        case .double(let double): Int128(exactly: double)
        default: nil
        }
    }

    /// Parses a decimal number. An integer that fits into 128 bits keeps all its digits.
    init?(number text: UnsafeRawBufferPointer) {
        if let short = Self.shortNumber(text) {
            self = short
            return
        }
        guard text.count <= Self.maximumNumberBytes, text.allSatisfy(\.isInNumber) else {
            return nil
        }
        let digits = String(decoding: text, as: UTF8.self)
        if let integer = Int128(digits) {
            self = .integer(integer)
        } else if let double = Double(digits) {
            self = .double(double)
        } else {
            return nil
        }
    }

    /// A longer text is not taken for a number.
    static let maximumNumberBytes = 400

    /// The work of finding out which number this value's text spells, in the units of `Evaluation.charge`.
    var numberParsingWork: Int {
        guard let text = asText, text.count <= Self.maximumNumberBytes, text.first?.isInNumber == true else { return 0 }
        return 32 * text.count
    }

    /// Parses up to 15 digits with at most one point, without making a `String`.
    ///
    /// Both the digits and the power of ten are exact as a `Double`, so their quotient is rounded correctly.
    private static func shortNumber(_ text: UnsafeRawBufferPointer) -> Value? {
        guard !text.isEmpty, text.count <= 15 else { return nil }
        var digits: Int64 = 0
        var divisor: Int64?
        for byte in text {
            let digit = byte &- UInt8(ascii: "0")
            if digit < 10 {
                digits = digits * 10 + Int64(digit)
                divisor? *= 10
            } else if byte == UInt8(ascii: "."), divisor == nil {
                divisor = 1
            } else {
                return nil
            }
        }
        guard let divisor else { return .integer(Int128(digits)) }
        return divisor > 1 ? .double(Double(digits) / Double(divisor)) : nil
    }
}

extension Comparison {
    /// Compares numbers by value and strings by their bytes. Values of different kinds are unequal, and have no order.
    func apply(to left: Value, and right: Value) -> Value {
        // Protobuf writes only as many digits of a second as it needs, and by its bytes `56Z` would come after `56.500Z`.
        if isOrdering, let left = left.asNanoseconds, let right = right.asNanoseconds {
            return .bool(holds(between: left, and: right))
        }
        if let leftText = left.asText, let rightText = right.asText, !ordersAsNumbers(left, right) {
            return .bool(holds(between: order(of: leftText, and: rightText), and: 0))
        }
        let leftNumber = left.asNumber
        let rightNumber = right.asNumber
        if case .integer(let left) = leftNumber, case .integer(let right) = rightNumber {
            return .bool(holds(between: left, and: right))
        }
        if let left = leftNumber?.asDouble, let right = rightNumber?.asDouble {
            return .bool(holds(between: left, and: right))
        }
        if case .bool(let left) = left, case .bool(let right) = right {
            return .bool(holds(between: left ? 1 : 0, and: right ? 1 : 0))
        }
        if leftNumber != nil && right.mayBeBinaryNumber || rightNumber != nil && left.mayBeBinaryNumber {
            return .error(.binaryNumber)
        }
        guard !isOrdering, let areEqual = Self.equalityByKind(of: left, and: right) else {
            return Operation.comparison(self).failure(for: left, and: right)
        }
        return .bool(self == .equal ? areEqual : !areEqual)
    }

    private var isOrdering: Bool { self != .equal && self != .notEqual }

    /// Protobuf's 64-bit integers are strings, and by their bytes 10 would come before 9. But `"007"` is not equal to `"7"`.
    private func ordersAsNumbers(_ left: Value, _ right: Value) -> Bool {
        isOrdering && left.asNumber != nil && right.asNumber != nil
    }

    /// Returns whether two values are equal; nil if their kinds do not decide that.
    private static func equalityByKind(of left: Value, and right: Value) -> Bool? {
        switch (left, right) {
        case (.missing, _), (_, .missing), (.error, _), (_, .error): nil
        case (.null, .null): true
        case (.null, _), (_, .null): false
        case (.undecodable, _), (_, .undecodable), (.payload, .container), (.container, .payload): nil
        default: left.kind == right.kind ? nil : false
        }
    }

    private func holds<Number: Comparable>(between left: Number, and right: Number) -> Bool {
        switch self {
        case .equal: left == right
        case .notEqual: left != right
        case .less: left < right
        case .lessOrEqual: left <= right
        case .greater: left > right
        case .greaterOrEqual: left >= right
        }
    }

    /// Returns a negative number if `left` comes first, 0 if both are equal, and else a positive number.
    private func order(of left: UnsafeRawBufferPointer, and right: UnsafeRawBufferPointer) -> Int {
        if let leftStart = left.baseAddress, let rightStart = right.baseAddress {
            let difference = memcmp(leftStart, rightStart, min(left.count, right.count))
            if difference != 0 { return Int(difference) }
        }
        return left.count - right.count
    }
}

extension Arithmetic {
    /// An overflow and a division by zero are errors. A division keeps its fraction, since JSON has one kind of number.
    func apply(to left: Value, and right: Value) -> Value {
        let leftNumber = left.asNumber
        let rightNumber = right.asNumber
        guard let leftDouble = leftNumber?.asDouble, let rightDouble = rightNumber?.asDouble else {
            return Operation.arithmetic(self).failure(for: left, and: right)
        }
        if self == .divide || self == .remainder, rightDouble == 0 { return .error(.divisionByZero) }
        if case .integer(let left) = leftNumber, case .integer(let right) = rightNumber {
            return apply(toIntegers: left, and: right)
        }
        return apply(toDoubles: leftDouble, and: rightDouble)
    }

    private func apply(toDoubles left: Double, and right: Double) -> Value {
        let result =
            switch self {
            case .add: left + right
            case .subtract: left - right
            case .multiply: left * right
            case .divide: left / right
            case .remainder: left.truncatingRemainder(dividingBy: right)
            }
        return result.isFinite ? .double(result) : .error(.overflow)
    }

    private func apply(toIntegers left: Int128, and right: Int128) -> Value {
        let result =
            switch self {
            case .add: left.addingReportingOverflow(right)
            case .subtract: left.subtractingReportingOverflow(right)
            case .multiply: left.multipliedReportingOverflow(by: right)
            case .divide: left.dividedReportingOverflow(by: right)
            case .remainder: left.remainderReportingOverflow(dividingBy: right)
            }
        guard !result.overflow else { return .error(.overflow) }
        guard self == .divide, !left.isMultiple(of: right) else { return .integer(result.partialValue) }
        // A quotient that is rounded to an integer, or past one, would be equal to that of a neighbouring id.
        let quotient = Double(left) / Double(right)
        let whole = quotient.rounded(.towardZero)
        guard quotient != whole, Int128(exactly: whole) == result.partialValue else { return .error(.inexactQuotient) }
        return .double(quotient)
    }
}

extension UInt8 {
    fileprivate var isInNumber: Bool {
        switch Unicode.Scalar(self) {
        case "0"..."9", "+", "-", ".", "e", "E": true
        default: false
        }
    }
}

extension Operation {
    /// Returns the result for operands to which this operation does not apply.
    ///
    /// An operand's own error is passed on. Otherwise an operand that is missing or null makes the result missing.
    func failure(for first: Value, and second: Value? = nil) -> Value {
        if let error = first.asError ?? second?.asError { return .error(error) }
        guard let firstKind = first.kind else { return .missing }
        if let second, second.kind == nil { return .missing }
        return .error(.wrongType(self, firstKind, second?.kind))
    }
}
