/// The exact value of a JSON number: `digits` × 10 ^ `exponent`. Equal values have equal members.
struct Number: Comparable, CustomStringConvertible {
    /// A written exponent beyond this counts as this.
    private static let exponentLimit = 1_000_000_000_000_000

    let isNegative: Bool
    /// Without zeros at either end, so empty for 0. A `String` holds up to 15 of them without an allocation.
    let digits: String
    let exponent: Int

    /// - Parameter text: a number in the grammar of RFC 8259.
    init(_ text: some BidirectionalCollection<UInt8>) {
        let mantissa = text.prefix { $0 | 0x20 != UInt8(ascii: "e") }
        let isSignificant = { (byte: UInt8) in byte > UInt8(ascii: "0") }
        guard let first = mantissa.firstIndex(where: isSignificant), let last = mantissa.lastIndex(where: isSignificant)
        else {
            isNegative = false
            digits = ""
            exponent = 0
            return
        }
        isNegative = text.first == UInt8(ascii: "-")
        let significant = mantissa[first...last]
        digits = String(unsafeUninitializedCapacity: significant.count) {
            $0.initialize(from: significant.lazy.filter(\.isDigit)).index
        }
        let suffix = text[mantissa.endIndex...]
        let written = suffix.reduce(0) { $1.isDigit ? min($0 * 10 + Int($1 & 15), Number.exponentLimit) : $0 }
        let point = mantissa.firstIndex(of: UInt8(ascii: ".")) ?? mantissa.endIndex
        let shift = text.distance(from: last, to: point) - (last < point ? 1 : 0)
        exponent = shift + (suffix.contains(UInt8(ascii: "-")) ? -written : written)
    }

    var isInteger: Bool { exponent >= 0 }

    /// The value if it is an integer that is not negative, at most `Int.max`.
    var count: Int? { isInteger && !isNegative ? Int(description) ?? .max : nil }

    var description: String {
        guard !digits.isEmpty else { return "0" }
        let zeros = (0...20).contains(exponent) ? exponent : 0
        let padded = digits + String(repeating: "0", count: zeros)
        return (isNegative ? "-" : "") + Number.spelling(digits: padded, exponent: exponent - zeros)
    }

    static func < (left: Number, right: Number) -> Bool {
        guard left.isNegative == right.isNegative else { return left.isNegative }
        return left.isNegative ? right.magnitude < left.magnitude : left.magnitude < right.magnitude
    }

    private var magnitude: (Int, String) { (digits.isEmpty ? .min : digits.utf8.count + exponent, digits) }

    /// The notation of Java's `BigDecimal.toString`.
    static func spelling(digits: String, exponent: Int) -> String {
        guard exponent != 0 else { return digits }
        let whole = digits.utf8.count + exponent
        if exponent > 0 || whole < -5 {
            let fraction = digits.utf8.count > 1 ? ".\(digits.dropFirst())" : ""
            return "\(digits.prefix(1))\(fraction)E\(whole > 0 ? "+" : "")\(whole - 1)"
        }
        if whole > 0 { return "\(digits.prefix(whole)).\(digits.dropFirst(whole))" }
        return "0.\(String(repeating: "0", count: -whole))\(digits)"
    }
}

/// The value of `multipleOf`.
struct Divisor {
    /// Ten times a remainder must fit 128 bits.
    static let maximumDigits = 37

    let value: Number
    private let significand: UInt128

    /// Nil unless `value` is positive and has at most `maximumDigits` significant digits.
    init?(_ value: Number) {
        guard !value.isNegative, value.digits.utf8.count <= Divisor.maximumDigits, let digits = UInt128(value.digits)
        else { return nil }
        self.value = value
        significand = digits
    }

    func divides(_ number: Number) -> Bool {
        guard number.exponent >= value.exponent else { return number.digits.isEmpty }
        let remainder = number.digits.utf8.reduce(0 as UInt128) { ($0 * 10 + UInt128($1 & 15)) % significand }
        // A zero only adds the factors 2 and 5, of which the significand has fewer than it has bits.
        let zeros = min(number.exponent - value.exponent, UInt128.bitWidth - significand.leadingZeroBitCount)
        return (0..<zeros).reduce(remainder) { remainder, _ in remainder * 10 % significand } == 0
    }
}

extension UInt8 {
    var isDigit: Bool { self &- UInt8(ascii: "0") < 10 }
}
