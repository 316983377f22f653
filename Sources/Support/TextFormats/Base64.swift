/// Base64 with padding (RFC 4648, section 4).
public enum Base64 {
    private static let alphabet = Array("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".utf8)
    /// The value of each digit, by its character; 255 for other characters.
    private static let values: [UInt8] = {
        var values = [UInt8](repeating: 255, count: 256)
        for (value, character) in alphabet.enumerated() { values[Int(character)] = UInt8(value) }
        return values
    }()

    public static func encode(_ bytes: some Collection<UInt8>) -> String {
        let bytes = Array(bytes)
        return alphabet.withUnsafeBufferPointer { alphabet in
            String(unsafeUninitializedCapacity: (bytes.count + 2) / 3 * 4) { text in
                var end = 0
                var start = 0
                while start < bytes.count {
                    let held = min(bytes.count - start, 3)
                    var group = UInt32(bytes[start]) << 16
                    if held > 1 { group |= UInt32(bytes[start + 1]) << 8 }
                    if held > 2 { group |= UInt32(bytes[start + 2]) }
                    text[end] = alphabet[Int(group >> 18)]
                    text[end + 1] = alphabet[Int(group >> 12 & 63)]
                    text[end + 2] = held > 1 ? alphabet[Int(group >> 6 & 63)] : UInt8(ascii: "=")
                    text[end + 3] = held > 2 ? alphabet[Int(group & 63)] : UInt8(ascii: "=")
                    start += 3
                    end += 4
                }
                return end
            }
        }
    }

    /// Nil when the text is not base64.
    public static func decode(_ text: String) -> [UInt8]? {
        var text = text
        return text.withUTF8 { text in
            let digits = text.count - (text.reversed().prefix { $0 == UInt8(ascii: "=") }.count)
            guard text.count % 4 == 0, text.count - digits <= 2 else { return nil }
            var isValid = true
            let bytes = values.withUnsafeBufferPointer { values in
                [UInt8](unsafeUninitializedCapacity: text.count / 4 * 3) { bytes, count in
                    var start = 0
                    while start < text.count {
                        var group: UInt32 = 0
                        for index in start..<start + 4 {
                            let value = index < digits ? values[Int(text[index])] : 0
                            if value == 255 { isValid = false }
                            group = group << 6 | UInt32(value & 63)
                        }
                        bytes[count] = UInt8(group >> 16 & 255)
                        bytes[count + 1] = UInt8(group >> 8 & 255)
                        bytes[count + 2] = UInt8(group & 255)
                        start += 4
                        count += 3
                    }
                    count -= text.count - digits
                }
            }
            return isValid ? bytes : nil
        }
    }
}

extension Base64 {
    /// Decodes the alphabet for URLs, with or without padding (RFC 4648, section 5).
    public static func decode(url text: some Collection<UInt8>) -> [UInt8]? {
        var digits = text.map {
            $0 == UInt8(ascii: "-") ? UInt8(ascii: "+") : $0 == UInt8(ascii: "_") ? UInt8(ascii: "/") : $0
        }
        while digits.count % 4 != 0 { digits.append(UInt8(ascii: "=")) }
        return decode(String(decoding: digits, as: UTF8.self))
    }

    /// Encodes in the alphabet for URLs, without padding.
    public static func encode(url bytes: some Collection<UInt8>) -> String {
        let digits = encode(bytes).utf8.prefix { $0 != UInt8(ascii: "=") }.map {
            $0 == UInt8(ascii: "+") ? UInt8(ascii: "-") : $0 == UInt8(ascii: "/") ? UInt8(ascii: "_") : $0
        }
        return String(decoding: digits, as: UTF8.self)
    }
}
