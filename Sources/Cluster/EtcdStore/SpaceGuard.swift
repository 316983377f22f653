import MartletMetadata

/// Keeps the last fifth of etcd's storage for the changes without which a cluster cannot go on.
final class SpaceGuard {
    private static let interval: Int64 = 5_000

    private let client: RepeatingClient
    private let notify: (EtcdLogNotice) -> Void
    private(set) var usage: EtcdUsage?

    var isNearlyFull: Bool {
        guard let usage, usage.quota > 0 else { return false }
        return usage.size / 4 >= usage.quota / 5
    }

    private var isFull: Bool { usage?.isFull ?? false }

    init(_ client: RepeatingClient, notify: @escaping (EtcdLogNotice) -> Void) {
        self.client = client
        self.notify = notify
    }

    /// Reads the usage now and at regular intervals.
    func start() {
        guard !client.isClosed else { return }
        client.etcd.readUsage { [self] result in
            let wasNearlyFull = isNearlyFull
            let wasFull = isFull
            let wasSizeKnown = usage?.isSizeKnown ?? true
            if case .success(let found) = result { usage = found }
            if wasSizeKnown, usage?.isSizeKnown == false { notify(.sizeUnknown) }
            if isNearlyFull != wasNearlyFull, let usage { notify(isNearlyFull ? .nearlyFull(usage) : .hasSpaceAgain) }
            if isFull != wasFull { notify(isFull ? .full : .writableAgain) }
        }
        client.timers.schedule(afterMilliseconds: SpaceGuard.interval) { [self] in start() }
    }

    /// Why the records are refused; nil if they may be proposed.
    func refusal(of records: [MetadataRecord]) -> String? {
        guard isNearlyFull, let usage, !records.allSatisfy(\.mayUseReserve) else { return nil }
        return "etcd uses \(usage.size >> 20) of \(usage.quota >> 20) MiB, so only the changes are stored that keep "
            + "the cluster running"
    }
}

extension MetadataRecord {
    /// Whether the record is stored while etcd is nearly full. A new idempotent producer cannot write without an id.
    fileprivate var mayUseReserve: Bool {
        if case .producerIds = self { true } else { isUrgent }
    }

    /// Whether the record keeps partitions available (registrations, fences, demotions, elections, changes of in-sync replicas),
    /// or frees space.
    var isUrgent: Bool {
        switch self {
        case .brokerRegistration, .brokerFencing, .brokerUnregistration, .partition, .leaderEpochRise, .topicRemoval:
            true
        case .demotion, .replicationChoice: true
        // It is a part of a registration.
        case .configuration(let record) where record.resource.isOfRetention: true
        // A right can always be taken away.
        case .acl(let record): record.isRemoval || record.rule.permission == .deny
        case .account(.credentialRemoval), .account(.retirement), .account(.tokenRemoval): true
        // A leader does not serve before its recovery from the bucket has ended, and such records have one pointer.
        case .remote(.pointers(let changes)): changes.count == 1
        case .remote(.state(.disabled)): true
        case .formatLevel, .settingAuthor, .removal: false
        case .ruleOwner(let record): record.isRemoval
        case .topic, .configuration, .featureLevel, .producerIds, .clientQuota, .account, .mirror, .remote: false
        }
    }
}
