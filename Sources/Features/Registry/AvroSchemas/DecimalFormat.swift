import MartletTextFormats

/// The exact value of a text such as `-12.50` or `1e-7`: its digits times a power of ten.
struct DecimalNumber {
    let isNegative: Bool
    /// Without zeros at either end, so zero has none.
    private(set) var digits: [UInt8]
    private(set) var exponent = 0

    init?(_ text: String) {
        var scanner = DigitScanner(text)
        isNegative = scanner.sign() == -1
        let whole = scanner.digits()
        let fraction = scanner.consume(".") ? scanner.digits() : []
        if scanner.consume("eE") {
            let sign = scanner.sign() ?? 1
            guard let power = scanner.number(digits: 1...9) else { return nil }
            exponent = sign * power
        }
        guard scanner.isAtEnd, whole.count + fraction.count > 0 else { return nil }
        digits = Array((whole + fraction).drop { $0 == 0 })
        exponent -= fraction.count
        while digits.last == 0 {
            digits.removeLast()
            exponent += 1
        }
    }

    var digitText: String { digits.map(String.init).joined() }
}

/// The logical type `decimal`: a big-endian integer in two's complement, to be divided by 10 to the power of `scale`.
struct DecimalFormat {
    private static let digitsPerBit = 0.301_029_995_663_981_2

    let precision: Int
    let scale: Int
    /// The size of the underlying type, if that is fixed.
    private let size: Int?

    init?(size: Int?, properties: JSON) {
        guard let precision = properties["precision"]?.int32Value,
            let scale = (properties["scale"] ?? .integer(0)).int32Value, precision > 0, (0...precision).contains(scale)
        else { return nil }
        if let size, Double(precision) > Self.digitsPerBit * Double(8 * size - 1) { return nil }
        self.precision = precision
        self.scale = scale
        self.size = size
    }

    /// A change of base takes quadratic time, so larger decimals are shown as bytes.
    var isReadable: Bool { precision <= Limits.decimalDigits && size ?? 0 <= Limits.decimalBytes }

    /// The steps of a `Budget` for converting between this many bytes and their text, which has at least `scale` digits.
    func conversionSteps(byteCount: Int) -> Int {
        guard isReadable else { return 0 }
        let converted = min(byteCount, Limits.decimalBytes)
        return (converted * converted + scale) / 32
    }

    func text(of bytes: [UInt8]) throws(ValueError) -> String {
        guard bytes.count <= Limits.decimalBytes else {
            throw ValueError("expected a decimal of at most \(precision) digits, found \(bytes.count) bytes")
        }
        let isNegative = bytes.first ?? 0 >= 0x80
        let magnitude = Self.convert(isNegative ? Self.negated(bytes) : bytes, fromBase: 256, to: 10)
        let digits = magnitude.map(String.init).joined().zeroPadded(to: scale + 1)
        return "\(isNegative ? "-" : "")\(digits.dropLast(scale))\(scale > 0 ? "." : "")\(digits.suffix(scale))"
    }

    /// Nil if the number has too many digits; nothing is rounded.
    func bytes(from text: String) -> [UInt8]? {
        guard let number = DecimalNumber(text) else { return nil }
        let zeros = number.digits.isEmpty ? 0 : number.exponent + scale
        guard zeros >= 0, number.digits.count + zeros <= precision else { return nil }
        let magnitude = [0] + Self.convert(number.digits + repeatElement(0, count: zeros), fromBase: 10, to: 256)
        var bytes = number.isNegative ? Self.negated(magnitude) : magnitude
        let sign = bytes[0]
        if bytes.count > 1, bytes[1] & 0x80 == sign & 0x80 { bytes.removeFirst() }
        return repeatElement(sign, count: max(0, (size ?? 0) - bytes.count)) + bytes
    }

    private static func negated(_ bytes: [UInt8]) -> [UInt8] {
        var result = bytes.map { ~$0 }
        for index in result.indices.reversed() {
            result[index] &+= 1
            if result[index] != 0 { break }
        }
        return result
    }

    /// The most significant digit comes first, and the result has no zeros in front.
    private static func convert(_ digits: [UInt8], fromBase source: Int, to target: Int) -> [UInt8] {
        var result: [UInt8] = []
        for digit in digits {
            var carry = Int(digit)
            for index in result.indices {
                carry += Int(result[index]) * source
                result[index] = UInt8(carry % target)
                carry /= target
            }
            while carry > 0 {
                result.append(UInt8(carry % target))
                carry /= target
            }
        }
        return result.reversed()
    }
}
