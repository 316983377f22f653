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
        var wasInDoubt = false
        self.repeat(every: .seconds(1)) { [unowned self] in
            let clock = clockReading
            let uncertainty = clock.latest - clock.earliest
            let isInDoubt = uncertainty != .zero
            guard isInDoubt != wasInDoubt else { return }
            wasInDoubt = isInDoubt
            guard isInDoubt else { return log.info("the clock is believed again") }
            log.warning(
                clock.system > clock.earliest
                    ? "the clock has jumped forward, or is ahead of the other brokers: "
                        + "for now, nothing expires sooner for it"
                    : "the clock has jumped back, or is behind the other brokers: "
                        + "for now, the broker goes on with the later time",
                metadata: ["seconds": .init(uncertainty.milliseconds / 1_000)])
        }
    }
}
