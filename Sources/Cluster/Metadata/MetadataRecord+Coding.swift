import MartletBytes
import MartletClocks
import MartletConfiguration

/// The error for bytes that are not a metadata record of this version.
public enum MetadataRecordError: Error, Equatable, Sendable {
    /// A later version of Martlet has written the record.
    case unknownType(UInt16)
    case unknownVersion(type: UInt16, version: UInt8)
    case malformed(type: UInt16, DecodeError)
    /// There are more bytes after the last field.
    case trailingBytes(type: UInt16)
}

/// The numbers of the record types in stored metadata. A number is never used for another type.
private enum RecordType: UInt16 {
    case featureLevel = 1
    case brokerRegistration = 2
    case brokerFencing = 3
    case brokerUnregistration = 4
    case formatLevel = 5
    case demotion = 6
    case topic = 10
    case partition = 11
    case topicRemoval = 12
    case leaderEpochRise = 13
    case replicationChoice = 14
    case removal = 15
    case ruleOwner = 16
    case configuration = 20
    case producerIds = 21
    case clientQuota = 22
    case settingAuthor = 23
    case acl = 30
    case account = 31
    case mirror = 40
    case remote = 50

    var newestVersion: UInt8 {
        switch self {
        case .partition: 3
        case .brokerRegistration: 2
        case .brokerFencing, .leaderEpochRise, .topic, .ruleOwner: 1
        default: 0
        }
    }
}

extension PartitionState {
    /// The lowest version of the record that has all fields which are set.
    fileprivate var recordVersion: UInt8 {
        guard reassignmentBytesPerSecond == nil else { return 3 }
        guard election == nil else { return 2 }
        return eligibleLeaderReplicas.isEmpty && lastKnownLeader == .none && !isReassigning ? 0 : 1
    }
}

extension MetadataRecord {
    private var recordType: RecordType {
        switch self {
        case .featureLevel: .featureLevel
        case .formatLevel: .formatLevel
        case .brokerRegistration: .brokerRegistration
        case .brokerFencing: .brokerFencing
        case .brokerUnregistration: .brokerUnregistration
        case .demotion: .demotion
        case .topic: .topic
        case .partition: .partition
        case .topicRemoval: .topicRemoval
        case .leaderEpochRise: .leaderEpochRise
        case .removal: .removal
        case .replicationChoice: .replicationChoice
        case .acl: .acl
        case .ruleOwner: .ruleOwner
        case .configuration: .configuration
        case .settingAuthor: .settingAuthor
        case .producerIds: .producerIds
        case .clientQuota: .clientQuota
        case .account: .account
        case .mirror: .mirror
        case .remote: .remote
        }
    }

    /// The number of the record's type, which is stored before the version.
    public var type: UInt16 { recordType.rawValue }

    /// The version of the fields. It is stored between the type and the fields.
    ///
    /// Each version has further fields after those of the one before. It is written only if one of them is set.
    public var version: UInt8 {
        switch self {
        case .brokerRegistration(let record): record.version
        case .brokerFencing(let record): record.isStopping ? 1 : 0
        case .topic(let record): record.replication == nil ? 0 : 1
        case .partition(let record): record.state.recordVersion
        case .leaderEpochRise(let record): record.lowestEpoch == 0 ? 0 : 1
        case .ruleOwner: 1
        default: 0
        }
    }

    /// Writes type, version and fields.
    public func encode(into writer: inout ByteWriter) {
        writer.write(type)
        writer.write(version)
        encodeFields(into: &writer)
    }

    /// Writes the fields alone.
    public func encodeFields(into writer: inout ByteWriter) {
        switch self {
        case .featureLevel(let record): record.encode(into: &writer)
        case .formatLevel(let level): writer.write(level.rawValue)
        case .brokerRegistration(let record): record.encode(into: &writer)
        case .brokerFencing(let record): record.encode(into: &writer)
        case .brokerUnregistration(let record): record.encode(into: &writer)
        case .demotion(let record): record.encode(into: &writer)
        case .topic(let record): record.encode(into: &writer)
        case .partition(let record): record.encode(into: &writer)
        case .topicRemoval(let record): writer.write(record.topicId)
        case .leaderEpochRise(let record): record.encode(into: &writer)
        case .removal(let record): record.encode(into: &writer)
        case .replicationChoice(let record): record.encode(into: &writer)
        case .acl(let record): record.encode(into: &writer)
        case .ruleOwner(let record): record.encode(into: &writer)
        case .configuration(let record): record.encode(into: &writer)
        case .settingAuthor(let record): record.encode(into: &writer)
        case .producerIds(let record): record.encode(into: &writer)
        case .clientQuota(let record): record.encode(into: &writer)
        case .account(let record): record.encode(into: &writer)
        case .mirror(let record): record.encode(into: &writer)
        case .remote(let record): record.encode(into: &writer)
        }
    }

    /// Reads a record from its type, version and fields, without any other bytes.
    ///
    /// - Throws: if the type or version is unknown, or the bytes are not exactly one record.
    public init(_ bytes: UnsafeRawBufferPointer) throws(MetadataRecordError) {
        var cursor = ByteCursor(bytes)
        let type: UInt16
        let version: UInt8
        do {
            type = try cursor.uint16()
            version = try cursor.uint8()
        } catch {
            throw .malformed(type: 0, error)
        }
        try self.init(type: type, version: version, fields: cursor.rest)
    }

    /// Reads a record from the bytes of its fields.
    ///
    /// - Throws: if the type or version is unknown, or the bytes are not exactly one record.
    public init(type: UInt16, version: UInt8, fields: UnsafeRawBufferPointer) throws(MetadataRecordError) {
        guard let known = RecordType(rawValue: type) else { throw .unknownType(type) }
        guard version <= known.newestVersion else { throw .unknownVersion(type: type, version: version) }
        var cursor = ByteCursor(fields)
        do {
            self = try MetadataRecord.decode(known, version, from: &cursor)
        } catch {
            throw .malformed(type: type, error)
        }
        guard cursor.remaining == 0 else { throw .trailingBytes(type: type) }
    }

    private static func decode(
        _ type: RecordType, _ version: UInt8, from cursor: inout ByteCursor
    ) throws(DecodeError) -> MetadataRecord {
        switch type {
        case .featureLevel: .featureLevel(try FeatureLevelRecord(from: &cursor))
        case .formatLevel: .formatLevel(try FormatLevel(from: &cursor))
        case .brokerRegistration: .brokerRegistration(try BrokerRegistrationRecord(version, from: &cursor))
        case .brokerFencing: .brokerFencing(try BrokerFencingRecord(version, from: &cursor))
        case .brokerUnregistration: .brokerUnregistration(try BrokerUnregistrationRecord(from: &cursor))
        case .demotion: .demotion(try DemotionRecord(from: &cursor))
        case .topic: .topic(try TopicRecord(version, from: &cursor))
        case .partition: .partition(try PartitionRecord(version, from: &cursor))
        case .topicRemoval: .topicRemoval(TopicRemovalRecord(topicId: try cursor.uuid()))
        case .leaderEpochRise: .leaderEpochRise(try LeaderEpochRiseRecord(version, from: &cursor))
        case .removal: .removal(try RemovalRecord(from: &cursor))
        case .replicationChoice: .replicationChoice(try ReplicationChoiceRecord(from: &cursor))
        case .acl: .acl(try AclRecord(from: &cursor))
        case .ruleOwner: .ruleOwner(try RuleOwnerRecord(version, from: &cursor))
        case .configuration: .configuration(try ConfigurationRecord(from: &cursor))
        case .settingAuthor: .settingAuthor(try SettingAuthorRecord(from: &cursor))
        case .producerIds: .producerIds(try ProducerIdsRecord(from: &cursor))
        case .clientQuota: .clientQuota(try ClientQuotaRecord(from: &cursor))
        case .account: .account(try AccountRecord(from: &cursor))
        case .mirror: .mirror(try MirrorRecord(from: &cursor))
        case .remote: .remote(try RemoteRecord(from: &cursor))
        }
    }
}

extension FeatureLevelRecord {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.writeField(name)
        writer.write(level)
    }

    fileprivate init(from cursor: inout ByteCursor) throws(DecodeError) {
        name = try cursor.field()
        level = try cursor.int16()
    }
}

extension FormatLevel {
    fileprivate init(from cursor: inout ByteCursor) throws(DecodeError) {
        guard let level = FormatLevel(rawValue: try cursor.int16()) else { throw .unsupportedVersion }
        self = level
    }
}

extension BrokerRegistrationRecord {
    fileprivate var version: UInt8 {
        if hasBucket || !protections.isEmpty { return 2 }
        return isStopping ? 1 : 0
    }

    fileprivate func encode(into writer: inout ByteWriter) {
        writer.write(brokerId.rawValue)
        writer.write(brokerEpoch.rawValue)
        writer.write(incarnationId)
        writer.writeUnsignedVarint(UInt32(endpoints.count))
        for endpoint in endpoints {
            writer.writeField(endpoint.listener)
            writer.writeField(endpoint.host)
            writer.write(endpoint.port)
            writer.write(endpoint.securityProtocol)
        }
        writer.writeOptionalField(rack)
        writer.writeUnsignedVarint(UInt32(features.count))
        for feature in features {
            writer.writeField(feature.name)
            writer.write(feature.minimum)
            writer.write(feature.maximum)
        }
        writer.writeUnsignedVarint(UInt32(logDirectories.count))
        for directory in logDirectories { writer.write(directory) }
        writer.write(isFenced)
        guard version >= 1 else { return }
        writer.write(isStopping)
        guard version >= 2 else { return }
        writer.writeUnsignedVarint(UInt32(protections.count))
        for name in protections.map(\.rawValue).sorted() { writer.writeField(name) }
        writer.write(hasBucket)
    }

    fileprivate init(_ version: UInt8, from cursor: inout ByteCursor) throws(DecodeError) {
        brokerId = NodeID(try cursor.int32())
        brokerEpoch = BrokerEpoch(try cursor.int64())
        incarnationId = try cursor.uuid()
        endpoints = try cursor.elements(minimumSize: 6) { cursor throws(DecodeError) in
            BrokerEndpoint(
                listener: try cursor.field(), host: try cursor.field(), port: try cursor.uint16(),
                securityProtocol: try cursor.int16())
        }
        rack = try cursor.optionalField()
        features = try cursor.elements(minimumSize: 5) { cursor throws(DecodeError) in
            SupportedFeature(name: try cursor.field(), minimum: try cursor.int16(), maximum: try cursor.int16())
        }
        logDirectories = try cursor.elements(minimumSize: 16) { cursor throws(DecodeError) in try cursor.uuid() }
        isFenced = try cursor.bool()
        guard version >= 1 else { return }
        isStopping = try cursor.bool()
        guard version >= 2 else { return }
        let names = try cursor.elements(minimumSize: 1) { cursor throws(DecodeError) in try cursor.field() }
        for name in names {
            guard let protection = Protection(rawValue: name) else { throw .unsupportedVersion }
            protections.insert(protection)
        }
        hasBucket = try cursor.bool()
    }
}

extension BrokerFencingRecord {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.write(brokerId.rawValue)
        writer.write(brokerEpoch.rawValue)
        writer.write(isFenced)
        if isStopping { writer.write(isStopping) }
    }

    fileprivate init(_ version: UInt8, from cursor: inout ByteCursor) throws(DecodeError) {
        brokerId = NodeID(try cursor.int32())
        brokerEpoch = BrokerEpoch(try cursor.int64())
        isFenced = try cursor.bool()
        isStopping = version == 0 ? false : try cursor.bool()
    }
}

extension BrokerUnregistrationRecord {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.write(brokerId.rawValue)
        writer.write(brokerEpoch.rawValue)
    }

    fileprivate init(from cursor: inout ByteCursor) throws(DecodeError) {
        brokerId = NodeID(try cursor.int32())
        brokerEpoch = BrokerEpoch(try cursor.int64())
    }
}

extension DemotionRecord {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.write(brokerId.rawValue)
        writer.write(demotion != nil)
        guard let demotion else { return }
        writer.write(demotion.time.timestamp)
        writer.write(demotion.evidence != nil)
        demotion.evidence?.encode(into: &writer)
    }

    fileprivate init(from cursor: inout ByteCursor) throws(DecodeError) {
        brokerId = NodeID(try cursor.int32())
        let isDemoted = try cursor.bool()
        guard isDemoted else { return }
        let time = WallTime(timestamp: try cursor.int64())
        let evidence = try cursor.bool() ? try Demotion.Evidence(from: &cursor) : nil
        demotion = Demotion(time: time, evidence: evidence)
    }
}

extension Demotion.Evidence {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.write(symptom.rawValue)
        writer.write(measurement.nanoseconds)
        writer.writeBrokers(witnesses)
        writer.write(wait.nanoseconds)
    }

    fileprivate init(from cursor: inout ByteCursor) throws(DecodeError) {
        guard let symptom = Symptom(rawValue: try cursor.int8()) else { throw .unsupportedVersion }
        self.init(
            symptom: symptom, measurement: .nanoseconds(try cursor.int64()), witnesses: try cursor.brokers(),
            wait: .nanoseconds(try cursor.int64()))
    }
}

extension TopicRecord {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.writeField(name)
        writer.write(id)
        replication?.encode(into: &writer)
    }

    fileprivate init(_ version: UInt8, from cursor: inout ByteCursor) throws(DecodeError) {
        name = try cursor.field()
        id = try cursor.uuid()
        replication = version > 0 ? try ReplicationChoice(from: &cursor) : nil
    }
}

extension PartitionRecord {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.write(topicId)
        writer.write(partition)
        writer.writeBrokers(state.replicas)
        writer.writeUnsignedVarint(UInt32(state.directories.count))
        for directory in state.directories { writer.write(directory) }
        writer.writeBrokers(state.inSyncReplicas)
        writer.write(state.leader.rawValue)
        writer.write(state.leaderEpoch.rawValue)
        writer.write(state.partitionEpoch)
        guard state.recordVersion > 0 else { return }
        writer.writeBrokers(state.eligibleLeaderReplicas)
        writer.write(state.lastKnownLeader.rawValue)
        writer.writeBrokers(state.addingReplicas)
        writer.writeBrokers(state.removingReplicas)
        if state.recordVersion > 2 { writer.write(state.election != nil) }
        state.election?.encode(into: &writer)
        if let rate = state.reassignmentBytesPerSecond { writer.write(rate) }
    }

    fileprivate init(_ version: UInt8, from cursor: inout ByteCursor) throws(DecodeError) {
        topicId = try cursor.uuid()
        partition = try cursor.int32()
        state = PartitionState(
            replicas: try cursor.brokers(),
            directories: try cursor.elements(minimumSize: 16) { cursor throws(DecodeError) in try cursor.uuid() },
            inSyncReplicas: try cursor.brokers(), leader: NodeID(try cursor.int32()),
            leaderEpoch: LeaderEpoch(try cursor.int32()),
            partitionEpoch: try cursor.int32())
        guard version > 0 else { return }
        state.eligibleLeaderReplicas = try cursor.brokers()
        state.lastKnownLeader = NodeID(try cursor.int32())
        state.addingReplicas = try cursor.brokers()
        state.removingReplicas = try cursor.brokers()
        guard version > 1 else { return }
        let hasElection = version == 2 ? true : try cursor.bool()
        if hasElection { state.election = try ElectionResult(from: &cursor) }
        guard version > 2 else { return }
        let rate = try cursor.int64()
        guard rate > 0 else { throw .invalidNumber }
        state.reassignmentBytesPerSecond = rate
    }
}

extension ElectionResult {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.write(kind.rawValue)
        writer.write(leaderEpoch.rawValue)
        writer.write(startOffset)
        writer.writeBrokers(doubtedReplicas)
    }

    fileprivate init(from cursor: inout ByteCursor) throws(DecodeError) {
        guard let kind = Kind(rawValue: try cursor.uint8()) else { throw .unsupportedVersion }
        self.init(
            kind: kind, leaderEpoch: LeaderEpoch(try cursor.int32()), startOffset: try cursor.int64(),
            doubtedReplicas: try cursor.brokers())
    }
}

extension LeaderEpochRiseRecord {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.write(brokerId.rawValue)
        if lowestEpoch != 0 { writer.write(lowestEpoch.rawValue) }
    }

    fileprivate init(_ version: UInt8, from cursor: inout ByteCursor) throws(DecodeError) {
        brokerId = NodeID(try cursor.int32())
        lowestEpoch = version > 0 ? LeaderEpoch(try cursor.int32()) : 0
    }
}

extension ConfigurationRecord {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.write(resource.kind.rawValue)
        writer.writeField(resource.name.text)
        writer.writeField(key)
        writer.writeOptionalField(value)
    }

    fileprivate init(from cursor: inout ByteCursor) throws(DecodeError) {
        guard let kind = ConfigurationResource.Kind(rawValue: try cursor.int8()) else { throw .unsupportedVersion }
        resource = ConfigurationResource(kind: kind, name: Name(try cursor.field()))
        key = try cursor.field()
        value = try cursor.optionalField()
    }
}

extension ProducerIdsRecord {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.write(brokerId.rawValue)
        writer.write(brokerEpoch.rawValue)
        writer.write(nextId)
    }

    fileprivate init(from cursor: inout ByteCursor) throws(DecodeError) {
        brokerId = NodeID(try cursor.int32())
        brokerEpoch = BrokerEpoch(try cursor.int64())
        nextId = try cursor.int64()
        guard nextId >= 0 else { throw .invalidNumber }
    }
}

extension ClientQuotaRecord {
    func encode(into writer: inout ByteWriter) {
        writer.writeUnsignedVarint(UInt32(entity.parts.count))
        for part in entity.parts {
            writer.write(part.kind.rawValue)
            writer.writeOptionalField(part.name?.text)
        }
        writer.writeField(key)
        writer.write(value != nil)
        if let value { writer.write(value) }
    }

    init(from cursor: inout ByteCursor) throws(DecodeError) {
        entity = ClientQuotaEntity(
            try cursor.elements(minimumSize: 2) { cursor throws(DecodeError) in
                guard let kind = ClientQuotaEntity.Kind(rawValue: try cursor.uint8()) else { throw .unsupportedVersion }
                return ClientQuotaEntity.Part(kind: kind, name: try cursor.optionalField().map { Name($0) })
            })
        key = try cursor.field()
        value = try cursor.bool() ? Double(bitPattern: UInt64(bitPattern: try cursor.int64())) : nil
        guard value?.isFinite ?? true else { throw .invalidNumber }
    }
}

// A text is a varint with its length in bytes plus one (0 if there is no text), then UTF-8. That is Kafka's compact
// string, but without a limit of its length. An array is a varint with its count, then its elements.

extension ByteWriter {
    package mutating func writeField(_ text: String) {
        writeUnsignedVarint(UInt32(text.utf8.count) + 1)
        writeText(text)
    }

    mutating func writeOptionalField(_ text: String?) {
        if let text { writeField(text) } else { writeUnsignedVarint(0) }
    }

    fileprivate mutating func writeBrokers(_ ids: [NodeID]) {
        writeUnsignedVarint(UInt32(ids.count))
        for id in ids { write(id.rawValue) }
    }
}

extension ByteCursor {
    package mutating func field() throws(DecodeError) -> String {
        guard let text = try optionalField() else { throw .unexpectedNull }
        return text
    }

    /// Unlike a string of the protocol, it may be longer than 32,767 bytes.
    mutating func optionalField() throws(DecodeError) -> String? {
        guard let length = try stringLength(compact: true) else { return nil }
        guard let text = String(validating: try take(length), as: UTF8.self) else { throw .invalidText }
        return text
    }

    fileprivate mutating func brokers() throws(DecodeError) -> [NodeID] {
        try elements(minimumSize: 4) { cursor throws(DecodeError) in NodeID(try cursor.int32()) }
    }

    package mutating func elements<Element>(
        minimumSize: Int, _ read: (inout ByteCursor) throws(DecodeError) -> Element
    ) throws(DecodeError) -> [Element] {
        let count = Int(try unsignedVarint())
        guard count <= remaining / minimumSize else { throw .invalidLength }
        var elements: [Element] = []
        elements.reserveCapacity(count)
        for _ in 0..<count { elements.append(try read(&self)) }
        return elements
    }
}
