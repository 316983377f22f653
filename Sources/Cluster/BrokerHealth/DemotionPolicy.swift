import MartletBugInjection
public import MartletBytes
public import MartletClocks
public import MartletMetadata

/// Decides from the accusations of all brokers which one steps aside, and for how long. Each broker has its own instance.
///
/// * A broker that a majority of the active ones accuses is demoted at once.
/// * A broken link has no majority. If it lasts, one of its ends is demoted, so that the remaining brokers all reach each other.
/// * Only one broker is demoted at a time. It gives way to one that a majority accuses, but only once it seems to have recovered.
/// * A demotion ends when the broker has had no symptom and no broken link for the demotion's wait. A relapse doubles that.
/// * A broker that knows that its disk hangs needs only one witness. It also steps aside where no demotion is possible or allowed.
public struct DemotionPolicy: Sendable {
    public enum Decision: Sendable, Equatable {
        case demote(NodeID, Demotion.Evidence)
        case endDemotion(NodeID)
        /// This broker leaves the in-sync replicas of the partitions whose log directories hang, also below `Demotion.floor`.
        case leaveInSyncReplicas
    }

    public struct Settings: Sendable {
        /// `martlet.demotion.enable`.
        public var isEnabled: Bool
        /// `martlet.demotion.wait.ms`.
        public var firstWait: Interval

        public init(isEnabled: Bool, firstWait: Interval) {
            self.isEnabled = isEnabled
            self.firstWait = firstWait
        }

        /// It is also the time within which a further demotion counts as a relapse.
        var longestWait: Interval { firstWait * 20 }
    }

    private struct Testimony {
        let witness: NodeID
        let accusation: Accusation

        /// nil unless the accusation may be the network's fault.
        var link: Link? { accusation.symptom == .unresponsive ? Link(witness, accusation.broker) : nil }

        /// False for an accusation of a registration that has ended.
        func concernsActiveBrokers(of image: ClusterImage) -> Bool {
            image.isActive(witness) && image.isActive(accusation.broker)
                && image.brokers[accusation.broker]?.epoch == accusation.epoch
        }
    }

    /// Two brokers, without a direction.
    private struct Link: Hashable {
        let ends: Set<NodeID>

        init(_ one: NodeID, _ other: NodeID) { ends = [one, other] }
    }

    /// What was seen of a broker during its last automatic demotion.
    private struct History {
        var demotion: Demotion
        /// When the broker was last seen demoted.
        var demotedAt: MonotonicTime
        /// When it was last accused, or did not report.
        var accusedAt: MonotonicTime
        /// The same, or when it last could not reach another broker.
        var troubledAt: MonotonicTime
    }

    /// For how long an accusation of silence waits for a majority before it counts as a broken link.
    static let brokenLinkPeriod = Interval.seconds(1)
    /// A demoted broker that nobody has accused for this long may give way to another one.
    static let recoveryPeriod = Interval.seconds(5)
    /// For how long a hang needs its witness. After a pause of the process, any disk seems to hang for a moment.
    private static let confirmationPeriod = Interval.milliseconds(500)

    private let nodeID: NodeID
    private var testimonies: [Testimony] = []
    /// This broker, and those whose reports it has.
    private var reporting: Set<NodeID> = []
    private var brokenSince: [Link: MonotonicTime] = [:]
    private var histories: [NodeID: History] = [:]
    /// Since when this broker's disk has hung, and another broker has found it worse than its own.
    private var hangWitnessedSince: MonotonicTime?

    public init(nodeID: NodeID) { self.nodeID = nodeID }

    // MARK: Observations

    /// Replaces what is known of the accusations.
    ///
    /// - Parameters:
    ///   - own: the accusations of this broker.
    ///   - hasHangingDisk: whether one of its log directories has made no progress for `martlet.disk.timeout.ms`.
    public mutating func observe(
        _ peers: [PeerObservation], own: [Accusation], hasHangingDisk: Bool, image: ClusterImage, now: MonotonicTime
    ) {
        var all = own.map { Testimony(witness: nodeID, accusation: $0) }
        for peer in peers {
            all += (peer.report?.accusations ?? []).map { Testimony(witness: peer.id, accusation: $0) }
        }
        testimonies = all.filter { $0.concernsActiveBrokers(of: image) }
        reporting = Set(peers.filter { $0.report != nil }.map(\.id) + [nodeID])
        let links = Set(testimonies.compactMap(\.link))
        brokenSince = Dictionary(uniqueKeysWithValues: links.map { ($0, brokenSince[$0] ?? now) })
        histories = histories.filter { image.brokers[$0.key] != nil }
        if let (id, demotion) = image.automaticDemotion { updateHistory(of: id, demotion: demotion, now: now) }
        let hasWitness = !witnesses(against: nodeID).isEmpty || peers.contains(where: \.withholdsReport)
        hangWitnessedSince = hasHangingDisk && hasWitness ? hangWitnessedSince ?? now : nil
    }

    private mutating func updateHistory(of id: NodeID, demotion: Demotion, now: MonotonicTime) {
        var history = History(demotion: demotion, demotedAt: now, accusedAt: now, troubledAt: now)
        if let known = histories[id], known.demotion == demotion {
            let isAccused = !reporting.contains(id) || !witnesses(against: id).isEmpty
            let hasBrokenLink = brokenSince.keys.contains { $0.ends.contains(id) }
            if !isAccused { history.accusedAt = known.accusedAt }
            if !(isAccused || hasBrokenLink) || PlantedBug.demotionEndsDespiteSymptoms.isOn {
                history.troubledAt = known.troubledAt
            }
        }
        histories[id] = history
    }

    // MARK: Decisions

    /// The change that is due; nil if there is none.
    ///
    /// - Parameter image: may be newer than that of the last observation, as when another broker has decided first.
    public func decision(in image: ClusterImage, settings: Settings, now: MonotonicTime) -> Decision? {
        if let hangWitnessedSince, now - hangWitnessedSince >= DemotionPolicy.confirmationPeriod {
            return .leaveInSyncReplicas
        }
        guard image.formatLevel.hasDemotions, image.isActive(nodeID) else { return nil }
        guard let (demoted, demotion) = image.automaticDemotion else {
            guard settings.isEnabled, let sick = accusedByMajority(in: image) ?? endOfBrokenLink(in: image, now: now)
            else { return nil }
            return demoting(sick, settings: settings, now: now)
        }
        guard settings.isEnabled else { return .endDemotion(demoted) }
        // The demoted broker cannot judge its own recovery. While it is paused or cut off, it does not hear the accusations.
        guard demoted != nodeID else { return nil }
        guard let history = histories[demoted], history.demotion == demotion, let wait = demotion.evidence?.wait
        else { return nil }
        let mayGiveWay = !image.isActive(demoted) || now - history.accusedAt >= DemotionPolicy.recoveryPeriod
        if mayGiveWay || PlantedBug.severalBrokersDemoted.isOn, let sick = accusedByMajority(in: image) {
            return demoting(sick, settings: settings, now: now)
        }
        return now - history.troubledAt >= wait ? .endDemotion(demoted) : nil
    }

    private func accusedByMajority(in image: ClusterImage) -> NodeID? {
        let accused = Set(testimonies.filter { $0.concernsActiveBrokers(of: image) }.map(\.accusation.broker))
        return accused.sorted().first { id in
            image.brokers[id]?.demotion == nil && image.isMajority(witnesses(against: id))
        }
    }

    /// Of the brokers with links that stay broken, the one with the most of them. After that, the more witnesses and the
    /// higher id decide.
    ///
    /// A broker that does not hear from a majority decides nothing: it is the one that is cut off.
    private func endOfBrokenLink(in image: ClusterImage, now: MonotonicTime) -> NodeID? {
        guard image.isMajority(reporting) else { return nil }
        var linkCounts: [NodeID: Int] = [:]
        for (link, since) in brokenSince where now - since >= DemotionPolicy.brokenLinkPeriod {
            guard link.ends.allSatisfy({ image.isActive($0) && image.brokers[$0]?.demotion == nil }) else { continue }
            for end in link.ends { linkCounts[end, default: 0] += 1 }
        }
        func rank(_ id: NodeID) -> (Int, Int, NodeID) { (linkCounts[id] ?? 0, witnesses(against: id).count, id) }
        return linkCounts.keys.max { rank($0) < rank($1) }
    }

    private func witnesses(against id: NodeID) -> Set<NodeID> {
        Set(testimonies.filter { $0.accusation.broker == id }.map(\.witness))
    }

    /// Returns nil if no testimony concerns the broker.
    private func demoting(_ id: NodeID, settings: Settings, now: MonotonicTime) -> Decision? {
        let against = testimonies.filter { $0.accusation.broker == id }
        // A broker that cannot connect to the others is accused by nobody, and its own reports are the evidence.
        let relevant = against.isEmpty ? testimonies.filter { $0.link?.ends.contains(id) == true } : against
        guard let worst = relevant.map(\.accusation).max(by: { $0.measurement < $1.measurement }) else { return nil }
        let evidence = Demotion.Evidence(
            symptom: worst.symptom, measurement: worst.measurement, witnesses: Set(relevant.map(\.witness)).sorted(),
            wait: nextWait(of: id, settings: settings, now: now))
        return .demote(id, evidence)
    }

    private func nextWait(of id: NodeID, settings: Settings, now: MonotonicTime) -> Interval {
        guard let history = histories[id], let lastWait = history.demotion.evidence?.wait,
            now - history.demotedAt < settings.longestWait
        else { return settings.firstWait }
        return min(lastWait * 2, settings.longestWait)
    }
}

extension ClusterImage {
    /// The broker that the others have demoted, if there is one.
    public var automaticDemotion: (broker: NodeID, demotion: Demotion)? {
        for broker in brokers.values {
            if let demotion = broker.demotion, demotion.isAutomatic { return (broker.id, demotion) }
        }
        return nil
    }

    /// Whether these are more than half of the active brokers.
    fileprivate func isMajority(_ ids: Set<NodeID>) -> Bool {
        ids.count(where: isActive) * 2 > brokers.values.count(where: \.isActive)
    }
}
