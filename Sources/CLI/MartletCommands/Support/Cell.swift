import MartletPlainText

/// Figures in tables, with a dash for those that are unknown.
enum Cell {
    static func count(_ count: Int64?) -> String { count.map(grouped) ?? "-" }
    static func offset(_ offset: Int64?) -> String { offset.map { "\($0)" } ?? "-" }
    static func size(_ bytes: Int64?) -> String { bytes.map(byteCountText) ?? "-" }
    static func byteRate(_ rate: Double?) -> String { size(rate.flatMap { Int64(exactly: $0.rounded()) }) }
    static func names(_ names: [String]) -> String { names.isEmpty ? "-" : names.joined(separator: ",") }

    static func rate(_ rate: Double?) -> String {
        guard let rate else { return "-" }
        return rate > 0 && rate < 10 ? tenths(rate) : count(Int64(exactly: rate.rounded()))
    }
}
