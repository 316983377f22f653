/// The position at which a reader without an offset begins (KIP-1106).
public enum OffsetResetPolicy: Sendable, Equatable {
    case earliest
    case latest
    case byDuration(milliseconds: Int64)

    /// Reads `earliest`, `latest`, or `by_duration:PnDTnHnMn.nS` with at least one part and no negative one.
    public init?(_ text: String) {
        let prefix = "by_duration:"
        switch text {
        case "earliest": self = .earliest
        case "latest": self = .latest
        default:
            guard text.hasPrefix(prefix), let seconds = Self.seconds(of: text.dropFirst(prefix.count)) else {
                return nil
            }
            self = .byDuration(milliseconds: Int64(min(seconds * 1_000, 1e18)))
        }
    }

    private static func seconds(of duration: Substring) -> Double? {
        var rest = duration.uppercased()[...]
        guard rest.popFirst() == "P" else { return nil }
        let parts = rest.split(separator: "T", maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.last?.isEmpty == false, let days = seconds(in: parts[0], units: [("D", 86_400)]) else { return nil }
        return parts.count == 1
            ? days : seconds(in: parts[1], units: [("H", 3_600), ("M", 60), ("S", 1)]).map { $0 + days }
    }

    /// Adds up numbers with units, which have to be in this order. Only seconds may have a fraction.
    private static func seconds(in text: Substring, units: [(letter: Character, seconds: Double)]) -> Double? {
        var rest = text
        var units = units[...]
        var sum = 0.0
        while !rest.isEmpty {
            let number = rest.prefix { $0.isASCII && ($0.isNumber || $0 == ".") }
            rest = rest.dropFirst(number.count)
            let pieces = number.split(separator: ".", omittingEmptySubsequences: false)
            guard let letter = rest.popFirst(), let index = units.firstIndex(where: { $0.letter == letter }),
                pieces.count <= (letter == "S" ? 2 : 1), pieces.allSatisfy({ !$0.isEmpty }), let value = Double(number)
            else { return nil }
            sum += value * units[index].seconds
            units = units[(index + 1)...]
        }
        return sum
    }
}
