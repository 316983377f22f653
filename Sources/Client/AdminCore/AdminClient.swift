import MartletKafkaClientCore

/// The administrative calls of a client, by subject. They use the client's connections, and so its credentials.
public struct AdminClient {
    package let client: Client

    public var cluster: ClusterAdmin { ClusterAdmin(client: client) }
    public var groups: GroupAdmin { GroupAdmin(client: client) }
    public var quotas: QuotaAdmin { QuotaAdmin(client: client) }
    public var reassignments: ReassignmentAdmin { ReassignmentAdmin(client: client) }
    public var settings: SettingsAdmin { SettingsAdmin(client: client) }
    public var topics: TopicAdmin { TopicAdmin(client: client) }
    public var transactions: TransactionAdmin { TransactionAdmin(client: client) }
    package var queues: QueueAdmin { QueueAdmin(client: client) }
    package var usage: UsageAdmin { UsageAdmin(client: client) }
}

extension Client {
    public var admin: AdminClient { AdminClient(client: self) }
}
