import MartletBrokerCore
import MartletGroupCoordinator
import MartletLogging
import MartletRuntime

/// Logs what happens to groups: new generations at info level, members that join or leave at debug level.
final class GroupNoticeLogger {
    private(set) var log = LimitedLogger(Logger(label: "group"))

    func record(_ notice: GroupNotice, at now: MonotonicTime) {
        let event = notice.event
        switch event.kind {
        case .rebalanceEnded: log.info("rebalanced", at: now, metadata: notice.described(by: "because", notice.cause))
        case .converted, .deleted:
            log.info("\(event.kind.rawValue)", at: now, metadata: notice.described(by: "how", event.reason))
        case .joined, .refused, .left, .evicted, .fenced, .rebalanceStarted, .assigned:
            log.logger.debug("\(event.kind.rawValue)", metadata: notice.described(by: "because", event.reason))
        }
    }

    /// Logs how many lines the rate limit dropped. To be called at regular intervals.
    func settle(at now: MonotonicTime) { log.settle(at: now) }
}

extension GroupNotice {
    fileprivate func described(by key: String, _ reason: String?) -> LogMetadata {
        var metadata: LogMetadata = [
            "group": "\(group)", "generation": .init(event.generation), "members": .init(members),
        ]
        if let member = event.member {
            metadata["member"] = "\(member.id)"
            metadata["instance"] = member.instanceID.map { "\($0)" }
            metadata["client"] = "\(member.clientID)"
            metadata["host"] = "\(member.host)"
        }
        metadata[key] = reason.map { "\($0)" }
        return metadata
    }
}
