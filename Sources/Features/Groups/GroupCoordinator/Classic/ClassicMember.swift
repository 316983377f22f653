import MartletBytes
import MartletCoordination
import MartletKafkaMessages

/// An assignment protocol that a member supports, and the metadata that the member sends with it.
struct ClassicProtocol: Equatable {
    var name: Name
    var metadata: [UInt8]
}

/// A member of a classic group.
struct ClassicMember {
    var id: Name
    /// `group.instance.id`: identifies a static member across restarts.
    let instanceID: Name?
    var clientID: String
    var host: String
    /// Milliseconds.
    var rebalanceTimeout: Int64
    /// Milliseconds.
    var sessionTimeout: Int64
    let protocolType: Name
    /// Ordered by the member's preference, the most preferred first.
    var protocols: [ClassicProtocol]
    var assignment: [UInt8] = []
    /// Whether the member still waits for the response to its first join.
    var isNew = true
    /// The JoinGroup and the SyncGroup request of the member that wait for their responses.
    var joining: Waiting?
    var syncing: Waiting?
    /// The member's place in the order of joining, set by the group.
    var order: UInt64 = 0

    struct Waiting {
        var token: ReplyToken
        /// The version of the request.
        var version: Int16
    }

    init(request: JoinGroupRequest, client: GroupClient, id: Name) {
        self.id = id
        instanceID = request.instance
        clientID = client.clientID
        host = client.host
        (sessionTimeout, rebalanceTimeout) = request.timeouts
        protocolType = Name(request.protocolType)
        protocols = request.classicProtocols
    }

    init(
        _ stored: GroupMetadataValue.MemberMetadata, protocolType: Name, protocolName: Name, order: UInt64
    ) {
        id = Name(stored.memberId)
        instanceID = stored.groupInstanceId.map { Name($0) }
        clientID = stored.clientId
        host = stored.clientHost
        sessionTimeout = Int64(stored.sessionTimeout)
        rebalanceTimeout = Int64(stored.rebalanceTimeout < 0 ? stored.sessionTimeout : stored.rebalanceTimeout)
        self.protocolType = protocolType
        protocols = [ClassicProtocol(name: protocolName, metadata: stored.subscription)]
        assignment = stored.assignment
        isNew = false
        self.order = order
    }

    var isJoining: Bool { joining != nil }
    /// Whether a request of the member waits for its response. The member is not expected to send heartbeats meanwhile.
    var isWaiting: Bool { joining != nil || syncing != nil }
    /// Whether the member is removed when its deadline passes. A new member is removed even while its join waits for a
    /// response: it does not know its id yet, and its client may be gone.
    var hasSession: Bool { isNew || !isWaiting }

    func metadata(for name: Name) -> [UInt8]? { protocols.first { $0.name == name }?.metadata }

    mutating func update(_ request: JoinGroupRequest, client: GroupClient) {
        clientID = client.clientID
        host = client.host
        (sessionTimeout, rebalanceTimeout) = request.timeouts
        protocols = request.classicProtocols
    }

    func record(protocolName: Name, assignment: [UInt8]) -> GroupMetadataValue.MemberMetadata {
        var stored = GroupMetadataValue.MemberMetadata()
        stored.memberId = id.text
        stored.groupInstanceId = instanceID?.text
        stored.clientId = clientID
        stored.clientHost = host
        stored.rebalanceTimeout = Int32(clamping: rebalanceTimeout)
        stored.sessionTimeout = Int32(clamping: sessionTimeout)
        stored.subscription = metadata(for: protocolName) ?? []
        stored.assignment = assignment
        return stored
    }
}

extension JoinGroupRequest {
    /// Both timeouts in milliseconds. Version 0 of the request has one field for both.
    var timeouts: (session: Int64, rebalance: Int64) {
        (Int64(sessionTimeoutMs), Int64(rebalanceTimeoutMs < 0 ? sessionTimeoutMs : rebalanceTimeoutMs))
    }

    var classicProtocols: [ClassicProtocol] {
        protocols.map { ClassicProtocol(name: Name($0.name), metadata: $0.metadata) }
    }
}

/// The subscription that a consumer sends as the metadata of its protocols. Clients define this format, so a newer
/// version than the known ones is read as the newest known one.
struct ClassicSubscription {
    var topics: [Name]
    var ownedPartitions: [ConsumerProtocolSubscription.TopicPartition]
    var rackID: String?

    /// Returns nil if the bytes are not a subscription.
    init?(_ bytes: [UInt8]) {
        let parsed: ConsumerProtocolSubscription? = bytes.withUnsafeBytes { bytes in
            var cursor = ByteCursor(bytes)
            guard let version = try? cursor.int16(), version >= 0 else { return nil }
            return try? ConsumerProtocolSubscription(
                from: &cursor, version: min(version, ConsumerProtocolSubscription.versions.upperBound))
        }
        guard let parsed else { return nil }
        topics = parsed.topics.map { Name($0) }
        ownedPartitions = parsed.ownedPartitions
        rackID = parsed.rackId
    }

    /// Reads only the topics. They come first in every version, so errors in later fields do not matter. Returns nil if
    /// the bytes are not a subscription.
    static func topics(of bytes: [UInt8]) -> [Name]? {
        bytes.withUnsafeBytes { bytes in
            var cursor = ByteCursor(bytes)
            guard let version = try? cursor.int16(), version >= 0 else { return nil }
            return try? ConsumerProtocolSubscription(from: &cursor, version: 0).topics.map { Name($0) }
        }
    }
}
