import MartletLogging
import MartletRuntime

extension EventLoop {
    /// Logs from now on when the wall clock jumps, and when it is believed again.
    func logClockJumps() {
        let log = Logger(label: "broker")
        var hasJumped = false
        self.repeat(every: .seconds(1)) { [unowned self] in
            let jump = clockError
            let isOff = jump != .zero
            guard isOff != hasJumped else { return }
            hasJumped = isOff
            guard hasJumped else {
                log.info("the clock is believed again")
                return
            }
            log.warning(
                jump > .zero
                    ? "the clock has jumped forward, or is ahead of the other brokers: "
                        + "for now, nothing expires sooner for it"
                    : "the clock has jumped back: records may be refused for timestamps that seem to lie in the future",
                metadata: ["seconds": .init(jump.milliseconds / 1_000)])
        }
    }
}
