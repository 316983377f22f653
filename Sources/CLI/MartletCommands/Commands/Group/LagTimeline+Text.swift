import MartletAdminCore
import MartletPlainText

extension LagTimeline {
    private static let bars = Array("▁▂▃▄▅▆▇█")
    private static let maximumBars = 72

    /// Indented lines with a small chart, and sentences about the lag. There are none before the first sample.
    var text: String {
        let lags = samples.compactMap(\.lag)
        guard let first = samples.first, let lowest = lags.min(), let highest = lags.max() else { return "" }
        var lines = ["lag since \(timeText(first.time)):  \(chart(highest: highest))"]
        if !episodes.isEmpty {
            lines += episodes.map(sentence)
        } else if lowest == highest {
            lines.append("the lag stayed at \(counted(highest, "offset"))")
        } else {
            lines.append("the lag stayed between \(lowest) and \(counted(highest, "offset"))")
        }
        return lines.map { "  \($0)\n" }.joined()
    }

    /// Each bar has the highest of its samples. A dot stands for a time without samples.
    private func chart(highest: Int64) -> String {
        let samplesPerBar = (samples.count + Self.maximumBars - 1) / Self.maximumBars
        let characters = samples.chunks(ofCount: samplesPerBar).map { part -> Character in
            guard let lag = part.compactMap(\.lag).max() else { return "·" }
            let height = Double(lag) / Double(max(highest, 1)) * Double(Self.bars.count - 1)
            return Self.bars[Int(height.rounded(.up))]
        }
        return String(characters)
    }

    private func sentence(about episode: Episode) -> String {
        let beginning =
            episode.beganAfter.map { "began between \(timeText($0)) and \(timeText(episode.beganBy))" }
            ?? "began before \(timeText(episode.beganBy))"
        let peak = "\(counted(episode.peakLag, "offset")) at \(timeText(episode.peakTime))"
        guard let end = episode.endedBy else {
            return "the lag \(beginning), had reached \(peak), and is not back to normal"
        }
        return "the lag \(beginning), peaked with \(peak), and was back to normal at \(timeText(end))"
    }

    /// A time in UTC that the commands read too. Samples are taken at whole seconds, unless the interval is very short.
    private func timeText(_ time: Int64) -> String {
        let text = Instant.text(time)
        let fraction = ".000Z"
        return text.hasSuffix(fraction) ? "\(text.dropLast(fraction.count))Z" : text
    }
}
