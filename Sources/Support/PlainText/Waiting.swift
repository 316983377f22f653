/// Durations as readable text.
package enum Waiting {
    /// The duration in its two largest units: `3.2 s`, `4 m 10 s`, `2 h 5 m`, `3 d 4 h`.
    package static func text(_ milliseconds: Int64) -> String {
        let seconds = milliseconds / 1_000
        switch seconds {
        case ..<1: return milliseconds == 0 ? "0 s" : "\(milliseconds) ms"
        case ..<60: return "\(seconds).\(milliseconds % 1_000 / 100) s"
        case ..<3_600: return "\(seconds / 60) m \(seconds % 60) s"
        case ..<86_400: return "\(seconds / 3_600) h \(seconds / 60 % 60) m"
        default: return "\(seconds / 86_400) d \(seconds / 3_600 % 24) h"
        }
    }
}
