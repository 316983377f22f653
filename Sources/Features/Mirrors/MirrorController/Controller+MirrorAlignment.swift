import MartletBugInjection
import MartletBytes
import MartletCollections
import MartletConfiguration
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletMirroring

/// What a round of a mirror has not been able to do.
public struct AlignmentReport: Sendable {
    /// A line for each thing that is not mirrored.
    public var remarks: [String] = []
    /// The first reason why this cluster may come to lack records that the source has; nil if there is none.
    ///
    /// A remark would not be enough, because only a problem makes a promotion wait:
    ///
    /// 1. The source's topic gets a third partition, and the rules for topics here allow two.
    /// 2. The two mirrored partitions are at their ends, so the topic is promoted without the records of the third.
    public var problem: String?
    /// The share groups that have the source's settings, so that their positions may follow.
    public var shareGroups: [String] = []
    /// Whether the survey was discarded, because another controller may have stored a newer one.
    public var isOutdated = false

    public static let outdated = AlignmentReport(isOutdated: true)
}

extension Controller {
    /// Whether a broker is the controller, and has not been fenced since the metadata described it as `broker`.
    ///
    /// A broker that joins the cluster again gets a new epoch, so it differs from `broker` even if it is the controller again.
    public func isStillController(_ broker: BrokerImage) -> Bool {
        image.controllerID == broker.id && image.brokers[broker.id] == broker
    }

    /// Creates the mirrored topics that a mirror lacks, and gives its topics the partitions, settings and rules that the source has.
    ///
    /// - Parameter refusedGrowth: why topics must get no more partitions, by their names here.
    public func align(
        mirror: String, with survey: SourceSnapshot, refusedGrowth: [String: ControllerError] = [:],
        using generator: inout some RandomNumberGenerator
    ) -> ControllerResult<AlignmentReport> {
        guard let settings = image.mirrors.settings[mirror].flatMap({ try? MirrorSettings($0) }),
            settings.state == .running
        else { return ControllerResult(reply: AlignmentReport()) }
        var alignment = TopicAlignment(
            mirror: mirror, settings: settings, survey: survey, refusedGrowth: refusedGrowth, controller: self)
        for topic in survey.topics where !BuiltInLetterTopic.matches(topic.name) {
            alignment.align(topic, using: &generator)
        }
        let groups = ShareGroupAlignment(of: survey.shareGroups, mirror: mirror, controller: alignment.controller)
        alignment.alignLetterTopics(ofGroups: groups.alignedGroups, using: &generator)
        var allowed = survey
        allowed.groups += groups.alignedGroups
        alignment.remarks += groups.remarks
        alignment.remarks += removeInvalidQuotas(from: &allowed)
        let changes = RuleAlignment(of: mirror, settings: settings, survey: allowed, image: alignment.controller.image)
            .changes
        if changes.count > Controller.maximumAclsPerRequest {
            alignment.remarks.append("further ACLs follow in the next round")
        }
        // The rules are stored together with new topics, so that a mirror topic is never open to more principals than
        // its source.
        var records = alignment.records + groups.records + changes.prefix(Controller.maximumAclsPerRequest).joined()
        records += noteSettings(of: mirror, areOutdated: alignment.hasRefusedSettings)
        return ControllerResult(
            records: records,
            reply: AlignmentReport(
                remarks: alignment.remarks, problem: (alignment.problems + groups.problems).first,
                shareGroups: groups.alignedGroups))
    }

    /// Returns a line for each quota that it has removed.
    private func removeInvalidQuotas(from survey: inout SourceSnapshot) -> [String] {
        var remarks: [String] = []
        for (entity, values) in survey.quotas ?? [:] {
            for (key, value) in values {
                do throws(ControllerError) {
                    try checkMirroredQuota(key, value, of: entity)
                } catch {
                    survey.quotas?[entity]?[key] = nil
                    remarks.append("a quota is not mirrored: \(error.message ?? key)")
                }
            }
        }
        return remarks.sorted()
    }
}

private struct TopicAlignment {
    let mirror: String
    let settings: MirrorSettings
    let survey: SourceSnapshot
    let refusedGrowth: [String: ControllerError]
    /// Its image has `records` already.
    var controller: Controller
    var records: [MetadataRecord] = []
    var remarks: [String] = []
    var problems: [String] = []
    /// Whether the rules for topics have kept a topic at its former settings.
    var hasRefusedSettings = false
    /// How many more partitions this round may create.
    var partitionBudget = Controller.maximumPartitionsPerRequest

    private var image: ClusterImage { controller.image }

    mutating func align(_ source: SourceTopic, using generator: inout some RandomNumberGenerator) {
        let name = settings.topics.targetName(of: source.name)
        do throws(ControllerError) {
            guard let topic = image.topics[name] else { return try create(name, source, using: &generator) }
            guard let mirrored = image.mirrors.topics[topic.id], mirrored.mirror == mirror else {
                try checkOrigin(of: source)
                throw ControllerError(.topicAlreadyExists, "this cluster has a topic \(name) already")
            }
            // The leaders halt the mirroring of a topic that was made anew.
            guard !mirrored.isPromoted, mirrored.isOfSource(withID: source.id) else { return }
            try update(topic, source, using: &generator)
        } catch {
            remarks.append("topic \(source.name) is not mirrored: \(error.message ?? "\(error.code)")")
        }
    }

    /// Creates the built-in dead-letter topics of these groups, and updates those that are mirrored already.
    ///
    /// A mirrored topic takes no letters. So none is created for a group whose name belongs to this cluster's own workers.
    mutating func alignLetterTopics(ofGroups groups: [String], using generator: inout some RandomNumberGenerator) {
        removeLetterTopicsThatSourceHasRemoved()
        let wanted = Set(groups.map(BuiltInLetterTopic.name(of:)))
        for source in survey.topics where BuiltInLetterTopic.matches(source.name) {
            let isMirrored = image.topics[source.name].flatMap { image.mirrors.topics[$0.id] }?.mirror == mirror
            if isMirrored || wanted.contains(source.name) { align(source, using: &generator) }
        }
    }

    /// The source's brokers remove such a topic by themselves once it is empty. Its copy would hold up the promotion for ever.
    ///
    /// The copy stays if the topics of its jobs are gone too, since the source may have lost them all.
    private mutating func removeLetterTopicsThatSourceHasRemoved() {
        let unpromoted = image.mirroredTopics(of: mirror).filter { !$0.mirrored.isPromoted }
        let sourceIDs = Dictionary(survey.topics.map { ($0.name, $0.id) }) { first, _ in first }
        let remaining = unpromoted.filter { sourceIDs[$0.mirrored.sourceName].map($0.mirrored.isOfSource) ?? false }
        let remainingNames = Set(remaining.map(\.topic.name))
        for (topic, _) in unpromoted where BuiltInLetterTopic.matches(topic.name) {
            let hasJobTopic = image.sources(ofLettersIn: topic.name).contains(where: remainingNames.contains)
            if hasJobTopic, !remainingNames.contains(topic.name) { add(controller.removeLetterTopic(topic.id)) }
        }
    }

    private func checkOrigin(of source: SourceTopic) throws(ControllerError) {
        if settings.topics.closesLoop(source.name, settings: source.settings, targetCluster: survey.targetCluster) {
            throw ControllerError(.policyViolation, "it has come from this cluster")
        }
    }

    private mutating func create(
        _ name: String, _ source: SourceTopic, using generator: inout some RandomNumberGenerator
    ) throws(ControllerError) {
        let hasLetters = BuiltInLetterTopic.matches(name)
        guard hasLetters || settings.topics.selects(source.name) else { return }
        try checkOrigin(of: source)
        guard controller.configuration.topics.internalTopics[name] == nil else {
            throw ControllerError(.policyViolation, "\(name) is the name of an internal topic")
        }
        guard source.partitionCount <= partitionBudget else {
            let limit = Controller.maximumPartitionsPerRequest
            throw ControllerError(
                .policyViolation,
                source.partitionCount > limit ? "it has more than \(limit) partitions" : "it follows in the next round")
        }
        let brokers = Int16(clamping: image.brokers.count)
        var topic = CreateTopicsRequest.CreatableTopic(name: name, numPartitions: source.partitionCount)
        let standard = controller.defaultReplicationFactor(of: name)
        let factor = controller.allowedReplicaCount(
            nearestTo: max(min(source.replicationFactor, brokers), standard), of: name)
        // With a factor in the request, the topic would not grow with the cluster.
        topic.replicationFactor = factor == standard ? -1 : factor
        let wanted = mirroredSettings(of: source, replicationFactor: factor)
        topic.configs = wanted.map { key, value in
            CreateTopicsRequest.CreatableTopicConfig(name: key, value: value)
        }
        var request = CreateTopicsRequest()
        request.topics = [topic]
        let result = controller.createTopics(request, isByBroker: hasLetters, using: &generator)
        let row = result.reply.topics[0]
        if row.errorCode == .policyViolation {
            problems.append("the rules for topics refuse \(name); exempt it from them, or leave it out of the mirror")
        }
        guard row.errorCode == .none else { throw ControllerError(row.errorCode, row.errorMessage) }
        partitionBudget -= Int(source.partitionCount)
        add(
            result.records + [
                .mirror(
                    .topic(row.topicId, MirroredTopic(mirror: mirror, sourceName: source.name, sourceID: source.id)))
            ])
        updateTombstoneRetention(of: row.topicId, from: source)
    }

    /// The mirrored topic's own settings cannot tell this, because the mirror may override them.
    private mutating func updateTombstoneRetention(of topicID: UUID, from source: SourceTopic) {
        let retention = source.tombstoneRetentionMs
        guard image.formatLevel.hasTombstoneGuarantees, image.mirrors.tombstoneRetentionMs(of: topicID) != retention
        else { return }
        add([.mirror(.tombstoneRetention(topicID, milliseconds: retention))])
    }

    /// The source's settings that mean something here, the mirror's own, and the mirrored topic's origins.
    private mutating func mirroredSettings(of source: SourceTopic, replicationFactor: Int16) -> [String: String] {
        var rules = controller.topicSettings
        rules.replicaCount = Int(replicationFactor)
        var wanted = source.mirroredSettings(replicationFactor: replicationFactor) { rules.effective($0).text }
        for (key, value) in wanted.sorted(by: { $0.key < $1.key }) {
            guard (try? TopicKey(rawValue: key)?.definition.parse(value)) == nil else { continue }
            wanted[key] = nil
            remarks.append("topic \(source.name): \(key) cannot be \(value) here")
        }
        wanted.merge(settings.topicOverrides) { $1 }
        let origins = TopicKey.mirrorOrigins.name
        wanted[origins] = Origins(source.settings[origins]).adding(survey.sourceCluster).text
        return wanted
    }

    private mutating func updateSettings(of topic: TopicImage, _ source: SourceTopic) {
        let resource = ConfigurationResource.topic(topic.name)
        let present = image.configuration(of: resource)
        var wanted = present
        for key in SourceTopic.mirroredKeys { wanted[key.name] = nil }
        let factor = Int16(clamping: topic.partitions.first?.replicationFactor ?? 1)
        wanted.merge(mirroredSettings(of: source, replicationFactor: factor)) { $1 }
        guard wanted != present else { return }
        var update = SettingsUpdate(controller)
        do throws(ControllerError) {
            try update.replace(resource, by: wanted)
            var records = update.records
            if PlantedBug.mirrorKeepsEligibleReplicas.isOn {
                records.removeAll { if case .partition = $0 { true } else { false } }
            }
            add(records)
        } catch {
            let remark = "the settings of topic \(source.name) are not mirrored: \(error.message ?? "\(error.code)")"
            remarks.append(remark)
            guard error.code == .policyViolation else { return }
            // The topic keeps its old settings, so it may delete or compact what the source still has.
            problems.append(remark)
            hasRefusedSettings = true
        }
    }

    private mutating func update(
        _ topic: TopicImage, _ source: SourceTopic, using generator: inout some RandomNumberGenerator
    ) throws(ControllerError) {
        updateSettings(of: topic, source)
        updateTombstoneRetention(of: topic.id, from: source)
        guard source.partitionCount > topic.partitions.count else { return }
        let request = CreatePartitionsRequest.CreatePartitionsTopic(count: source.partitionCount, assignments: nil)
        do throws(ControllerError) {
            if let refusal = refusedGrowth[topic.name] { throw refusal }
            let partitions = try controller.addPartitions(
                request, to: topic, atMost: partitionBudget, using: &generator)
            partitionBudget -= partitions.count
            add(partitions)
        } catch {
            let present = topic.partitions.count
            problems.append("\(topic.name) has \(source.partitionCount) partitions at the source, but \(present) here")
            throw error
        }
    }

    private mutating func add(_ new: [MetadataRecord]) {
        guard !new.isEmpty else { return }
        records += new
        controller = controller.after(new)
    }
}
