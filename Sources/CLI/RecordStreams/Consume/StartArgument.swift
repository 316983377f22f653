import MartletArgumentParsing
import MartletClocks
import MartletKafkaClientCore
import MartletPlainText

/// Where to start reading, as given on the command line.
package enum StartArgument: ExpressibleByArgument, Equatable {
    case beginning
    case end
    case offset(Int64)
    /// This many records before the end of each partition.
    case last(Int64)
    /// Milliseconds since 1970.
    case time(Int64)
    /// Milliseconds before now.
    case ago(Int64)

    package init(argument: String) throws(InvalidArgument) {
        if let number = Int64(argument), number != .min {
            self = argument.hasPrefix("-") ? .last(-number) : .offset(number)
        } else if let time = Instant.milliseconds(argument), time >= 0 {
            self = .time(time)
        } else if let duration = Instant.duration(argument) {
            self = .ago(duration)
        } else {
            switch argument {
            case "beginning", "earliest", "start": self = .beginning
            case "end", "latest": self = .end
            default:
                throw InvalidArgument(
                    "must be beginning, end, an offset, -N for the last N, a time like 2026-11-25T20:45:56Z, or a "
                        + "duration like 15m for that long ago")
            }
        }
    }

    package var argumentText: String {
        switch self {
        case .beginning: "beginning"
        case .end: "end"
        case .offset(let offset): "\(offset)"
        case .last(let count): "-\(count)"
        case .time(let milliseconds): Instant.text(milliseconds)
        case .ago(let milliseconds): "\(milliseconds / 1_000)s"
        }
    }

    /// The position to look up at the brokers. For `last` it is the end of the partition.
    package func position(now: WallTime) -> StartPosition {
        switch self {
        case .beginning: .earliest
        case .end, .last: .latest
        case .offset(let offset): .offset(offset)
        case .time(let milliseconds): .timestamp(milliseconds)
        case .ago(let milliseconds): .timestamp(max(0, now.timestamp - milliseconds))
        }
    }
}
