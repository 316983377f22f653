import MartletFiles
import MartletLogging
import MartletRuntime

extension EventLoop {
    /// From now on, files get the time that the broker believes while the system's clock is behind it.
    func provideTime(to fileSystem: any FileSystem) {
        fileSystem.setEarliestModificationTime(wallTime.timestamp)
        self.repeat(every: .seconds(1)) { [unowned self] in fileSystem.setEarliestModificationTime(wallTime.timestamp) }
    }

    /// Logs from now on when the wall clock jumps, and when it is believed again.
    func logClockJumps() {
        let log = Logger(label: "broker")
        var logged = ClockState.believed
        self.repeat(every: .seconds(1)) { [unowned self] in
            let clock = clockReading
            let state = ClockState(clock)
            guard state != logged else { return }
            logged = state
            let metadata: LogMetadata = ["seconds": .init((clock.latest - clock.earliest).milliseconds / 1_000)]
            switch state {
            case .believed:
                log.info("the clock is believed again")
            case .unconfirmed:
                log.info(
                    "no other broker has confirmed the clock: for now, nothing expires for the time since the last run",
                    metadata: metadata)
            case .inDoubt:
                log.warning(
                    clock.system > clock.earliest
                        ? "the clock has jumped forward, or is ahead of the other brokers: "
                            + "for now, nothing expires sooner for it"
                        : "the clock has jumped back, or is behind the other brokers: "
                            + "for now, the broker goes on with the later time",
                    metadata: metadata)
            }
        }
    }
}

private enum ClockState {
    case believed, unconfirmed, inDoubt

    init(_ clock: ClockReading) {
        if clock.latest == clock.earliest {
            self = .believed
        } else {
            self = clock.isOnlyUnconfirmed ? .unconfirmed : .inDoubt
        }
    }
}
