import Bytes
import Collections
import Configuration
import KafkaProtocol
import KafkaProtocolMore
import Metadata
import Mirroring

extension Controller {
    /// Creates the copies that a mirror lacks, and gives its copies the partitions, settings and rules that the source has.
    ///
    /// - Returns: as its reply, a line for each thing that is not copied.
    public func align(
        mirror: String, with survey: SourceSurvey, using generator: inout some RandomNumberGenerator
    ) -> ControllerResult<[String]> {
        guard let settings = image.mirrors.settings[mirror].flatMap({ try? MirrorSettings($0) }),
            settings.state == .running
        else { return ControllerResult(reply: []) }
        var alignment = TopicAlignment(mirror: mirror, settings: settings, survey: survey, controller: self)
        for topic in survey.topics { alignment.align(topic, using: &generator) }
        let changes = RuleAlignment(of: mirror, settings, survey, alignment.controller.image).changes
        if changes.count > Controller.maximumAclsPerRequest {
            alignment.remarks.append("further ACLs follow in the next round")
        }
        // The rules are stored together with new topics, so nobody can use a copy who may not use its source.
        return ControllerResult(
            records: alignment.records + changes.prefix(Controller.maximumAclsPerRequest).joined(),
            reply: alignment.remarks)
    }
}

private struct TopicAlignment {
    let mirror: String
    let settings: MirrorSettings
    let survey: SourceSurvey
    /// Its image has `records` already.
    var controller: Controller
    var records: [MetadataRecord] = []
    var remarks: [String] = []
    /// How many more partitions this round may create.
    var room = Controller.maximumPartitionsPerRequest

    private var image: ClusterImage { controller.image }

    mutating func align(_ source: SourceTopic, using generator: inout some RandomNumberGenerator) {
        let name = settings.topics.targetName(of: source.name)
        do throws(ControllerError) {
            guard let topic = image.topics[name] else { return try create(name, source, using: &generator) }
            guard let copy = image.mirrors.topics[topic.id], copy.mirror == mirror else {
                throw ControllerError(.topicAlreadyExists, "this cluster has a topic \(name) already")
            }
            // The leaders halt the copy of a topic that was made anew.
            guard !copy.isPromoted, copy.sourceID.isZero || source.id.isZero || copy.sourceID == source.id else {
                return
            }
            try update(topic, source, using: &generator)
        } catch {
            remarks.append("topic \(source.name) is not copied: \(error.message ?? "\(error.code)")")
        }
    }

    private mutating func create(
        _ name: String, _ source: SourceTopic, using generator: inout some RandomNumberGenerator
    ) throws(ControllerError) {
        guard settings.topics.selects(source.name) else { return }
        if settings.topics.closesLoop(source.name, settings: source.settings, targetCluster: survey.targetCluster) {
            throw ControllerError(.policyViolation, "it has come from this cluster")
        }
        guard source.partitionCount <= room else {
            throw ControllerError(.policyViolation, "it follows in the next round")
        }
        let brokers = Int16(clamping: image.brokers.count)
        var topic = CreateTopicsRequest.CreatableTopic()
        (topic.name, topic.numPartitions) = (name, source.partitionCount)
        topic.replicationFactor = max(min(source.replicationFactor, brokers), controller.defaultReplicationFactor)
        var request = CreateTopicsRequest()
        request.topics = [topic]
        let result = controller.createTopics(request, using: &generator)
        let row = result.reply.topics[0]
        guard row.errorCode == 0 else { throw ControllerError(ErrorCode(rawValue: row.errorCode), row.errorMessage) }
        room -= Int(source.partitionCount)
        add(
            result.records + [
                .mirror(.topic(row.topicId, CopiedTopic(mirror: mirror, sourceName: source.name, sourceID: source.id)))
            ])
        if let created = image.topics[row.topicId] { try update(created, source, using: &generator) }
    }

    private mutating func update(
        _ topic: TopicImage, _ source: SourceTopic, using generator: inout some RandomNumberGenerator
    ) throws(ControllerError) {
        let (resource, rules) = (ConfigurationResource.topic(topic.name), controller.topicSettings)
        var wanted = source.settingsOfCopy(
            replicationFactor: Int16(clamping: topic.partitions.first?.replicas.count ?? 1)
        ) {
            rules.effective($0).text
        }
        for (key, value) in wanted.sorted(by: { $0.key < $1.key }) {
            guard (try? TopicKey(rawValue: key)?.definition.parse(value)) == nil else { continue }
            wanted[key] = nil
            remarks.append("topic \(source.name): \(key) cannot be \(value) here")
        }
        wanted.merge(settings.topicOverrides) { $1 }
        let origins = TopicKey.mirrorOrigins.name
        wanted[origins] = [source.settings[origins], survey.sourceCluster].compactMap { $0 }.joined(separator: ",")
        let present = image.configuration(of: resource)
        let changed = Set(SourceTopic.copiedKeys.map(\.name)).union(wanted.keys).filter { present[$0] != wanted[$0] }
        add(
            changed.sorted().map { .configuration(ConfigurationRecord(resource: resource, key: $0, value: wanted[$0])) }
        )
        guard source.partitionCount > topic.partitions.count else { return }
        var request = CreatePartitionsRequest.CreatePartitionsTopic()
        (request.count, request.assignments) = (source.partitionCount, nil)
        let partitions = try controller.addPartitions(request, to: topic, atMost: room, using: &generator)
        room -= partitions.count
        add(partitions)
    }

    private mutating func add(_ new: [MetadataRecord]) {
        guard !new.isEmpty else { return }
        records += new
        controller = controller.after(new)
    }
}
