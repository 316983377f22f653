import Glibc

/// The result of an expression. It owns none of the bytes that it points to.
enum Value {
    /// CEL's error value: a field is missing, or an operation does not apply.
    case unknown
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
    case headers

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
        if let leftText = left.asText, let rightText = right.asText, !ordersAsNumbers(left, right) {
            return .bool(holds(between: order(of: leftText, and: rightText), and: 0))
        }
        switch (left, right) {
        case (.unknown, _), (_, .unknown): return .unknown
        case (.bool(let left), .bool(let right)): return equality(left == right)
        case (.null, .null): return equality(true)
        case (.container, .container), (.headers, .headers): return .unknown
        default: break
        }
        guard let left = left.asNumber, let right = right.asNumber else { return equality(false) }
        if case .integer(let left) = left, case .integer(let right) = right {
            return .bool(holds(between: left, and: right))
        }
        guard let left = left.asDouble, let right = right.asDouble else { return .unknown }
        return .bool(holds(between: left, and: right))
    }

    /// Protobuf's 64-bit integers are strings, and by their bytes 10 would come before 9. But `"007"` is not equal to `"7"`.
    private func ordersAsNumbers(_ left: Value, _ right: Value) -> Bool {
        self != .equal && self != .notEqual && left.asNumber != nil && right.asNumber != nil
    }

    /// Returns the result for values that can be equal, but have no order.
    private func equality(_ areEqual: Bool) -> Value {
        switch self {
        case .equal: .bool(areEqual)
        case .notEqual: .bool(!areEqual)
        case .less, .lessOrEqual, .greater, .greaterOrEqual: .unknown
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
    /// An overflow and a division by zero are unknown. A division keeps its fraction, since JSON has one kind of number.
    func apply(to left: Value, and right: Value) -> Value {
        guard let left = left.asNumber, let right = right.asNumber else { return .unknown }
        if self != .divide, case .integer(let left) = left, case .integer(let right) = right {
            return apply(toIntegers: left, and: right)
        }
        guard let left = left.asDouble, let right = right.asDouble else { return .unknown }
        let result =
            switch self {
            case .add: left + right
            case .subtract: left - right
            case .multiply: left * right
            case .divide: left / right
            case .remainder: left.truncatingRemainder(dividingBy: right)
            }
        return result.isFinite ? .double(result) : .unknown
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
        return result.overflow ? .unknown : .integer(result.partialValue)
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
