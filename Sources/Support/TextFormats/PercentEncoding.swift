extension String {
    /// The text as a part of a URL, in the normal form of RFC 3986: each byte but the unreserved characters is escaped,
    /// with capital letters. Signatures of URLs depend on exactly this form.
    public var percentEncoded: String {
        var encoded = ""
        for byte in utf8 {
            let character = Character(Unicode.Scalar(byte))
            let isUnreserved = character.isLetter || character.isNumber || "-._~".contains(character)
            if character.isASCII && isUnreserved {
                encoded.append(character)
            } else {
                encoded += "%" + Hexadecimal.encode([byte]).uppercased()
            }
        }
        return encoded
    }
}

/// Reads parts of URLs (RFC 3986).
public enum PercentEncoding {
    /// Replaces each escape, such as `%2F`, by its byte. A `%` without two hexadecimal digits stays as it is.
    public static func decode(_ text: some Collection<UInt8>) -> [UInt8] {
        var rest = text[...]
        var decoded: [UInt8] = []
        while let byte = rest.popFirst() {
            if byte == UInt8(ascii: "%"), let escaped = escapedByte(rest.prefix(2)) {
                decoded.append(escaped)
                rest = rest.dropFirst(2)
            } else {
                decoded.append(byte)
            }
        }
        return decoded
    }

    private static func escapedByte(_ digits: some Collection<UInt8>) -> UInt8? {
        let values = digits.compactMap { Character(Unicode.Scalar($0)).hexDigitValue }
        guard values.count == 2 else { return nil }
        return UInt8(values[0] << 4 | values[1])
    }
}
