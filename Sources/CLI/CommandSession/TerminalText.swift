import MartletArgumentParsing
import MartletPlainText

extension [UInt8] {
    /// These bytes as a terminal can show them. A control character stays if it has `Style.controlMark` before it, or is a
    /// tab or a line feed. The others are escaped as in `printable`, and bytes that are no text as in `\xff`.
    var escapedForTerminal: [UInt8] {
        let mark = Array(Style.controlMark.utf8)
        var text: [UInt8] = []
        var rest = self[...]
        while !rest.isEmpty {
            if rest.first == mark.first, rest.starts(with: mark) {
                text += rest.dropFirst(mark.count).prefix(1)
                rest = rest.dropFirst(mark.count + 1)
            } else {
                let length = text.appendEscapedCharacter(atStartOf: rest)
                rest = rest.dropFirst(length)
            }
        }
        return text
    }

    /// Returns how many of the bytes it has taken.
    private mutating func appendEscapedCharacter(atStartOf bytes: ArraySlice<UInt8>) -> Int {
        var parser = UTF8.ForwardParser()
        var input = bytes.makeIterator()
        switch parser.parseScalar(from: &input) {
        case .emptyInput: return 0
        case .valid(let encoded):
            let scalar = UTF8.decode(encoded)
            if (" "..."~").contains(scalar) || scalar == "\n" || scalar == "\t" {
                append(UInt8(ascii: scalar))
            } else {
                append(contentsOf: String(scalar).printable.utf8)
            }
            return encoded.count
        case .error(let length):
            for byte in bytes.prefix(length) { append(contentsOf: "\\x\(String(byte, radix: 16))".utf8) }
            return length
        }
    }
}
