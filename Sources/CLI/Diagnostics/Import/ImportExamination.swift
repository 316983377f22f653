import MartletAdminCore
import MartletBytes
import MartletConfiguration
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletMirrorTools
import MartletMirroring
import MartletRecords
import MartletRuntime
import MartletServerAdmin

/// A client of the target, and a way to block until an operation on its event loop has a result.
package protocol BlockingSession {
    var client: Client { get }
    var loop: SocketClientLoop { get }

    /// - Throws: if the session ends first.
    func wait<Value>(_ operation: (@escaping (Value) -> Void) -> Void) throws -> Value
}

/// Collects the facts for an import, with one request after another. It changes nothing.
package final class ImportExamination {
    package struct UnreachableSource: Error {
        package let cause: ClientError
    }

    private typealias Side = WritableKeyPath<ImportFacts, ImportFacts.Cluster>

    /// The speed is measured for so long, or over so many bytes.
    private static let measuredTime = Interval.seconds(2)
    private static let measuredBytes: Int64 = 256 << 20

    private let session: any BlockingSession
    private let source: Client
    private var facts: ImportFacts

    package init(
        _ mirror: NewMirror, from addresses: [BrokerAddress], security: LinkSecurity, _ session: any BlockingSession
    ) {
        var configuration = session.client.configuration
        configuration.bootstrapServers = addresses
        configuration.allowAutoTopicCreation = false
        source = Client(
            loop: session.loop.secured(by: security), configuration: configuration,
            seed: .random(in: 0 ... .max))
        self.session = session
        facts = ImportFacts(mirror: mirror)
    }

    /// - Throws: `UnreachableSource`, or the `ClientError` of a target that cannot be reached.
    package func run() throws -> ImportFacts {
        defer { source.close() }
        try reachSource()
        try queryTarget()
        try queryTopics()
        try queryRights()
        try queryGroups()
        try queryQuotas()
        try queryTransactions()
        for side in [\ImportFacts.source, \ImportFacts.target] {
            try queryDirectories(of: side)
            try querySettings(of: side)
            try queryGroupSettings(of: side)
            try queryAcls(of: side)
            try queryUsers(of: side)
        }
        try queryTokens()
        try queryDryRun()
        try measure()
        return facts
    }

    private func client(_ side: Side) -> Client { side == \.source ? source : session.client }

    /// Returns the response. If there is none, it keeps the reason and returns nil.
    private func ask<Value>(
        _ query: ImportFacts.Query, of side: Side = \.source, _ operation: (@escaping AdminCompletion<Value>) -> Void
    ) throws -> Value? {
        switch try session.wait(operation) {
        case .success(let value): return value
        case .failure(let error):
            noteFailure(error, of: query, at: side)
            return nil
        }
    }

    private func noteFailure(_ error: ClientError, of query: ImportFacts.Query, at side: Side = \.source) {
        let ofSource = side == \.source
        if facts.failedQueries.contains(where: { $0.query == query && $0.ofSource == ofSource }) { return }
        facts.failedQueries.append((query, ofSource, error))
    }

    // MARK: One of the clusters

    private func reachSource() throws {
        let result = try session.wait { source.describeCluster(completion: $0) }
        facts.source.metadata = try result.mapError(UnreachableSource.init).get()
    }

    private func queryTarget() throws {
        let target = session.client
        facts.target.metadata = try session.wait { target.describeCluster(completion: $0) }.get()
        let mirrors = try session.wait {
            target.admin.mirrors.send(MirrorCommand(.describe, ""), doing: "requesting mirrors", completion: $0)
        }
        facts.status = try mirrors.get().first { $0.name == facts.mirror.name }
    }

    private func queryTopics() throws {
        let found = try ask(.topics) { source.admin.survey.topics(facts.mirror.settings.topics, completion: $0) }
        if let found { facts.topics = found.topics }
    }

    /// Brokers before Kafka 2.3 do not tell.
    private func queryRights() throws {
        let request = MetadataRequest(topics: nil, allowAutoTopicCreation: false)
        let response = try ask(.rights) {
            source.send(request, adapt: { $0.includeTopicAuthorizedOperations = $1 >= 8 }, completion: $0)
        }
        guard let response else { return }
        let refused = response.topics.filter { !AuthorizedOperations($0.topicAuthorizedOperations).allows(.read) }
        facts.unreadableTopics = Set(refused.compactMap(\.name))
    }

    private func queryDryRun() throws {
        guard facts.status == nil else { return }
        let mirror = facts.mirror
        facts.dryRun = try ask(.dryRun, of: \.target) {
            session.client.admin.mirrors.dryRun(mirror: mirror.name, mirror.settings, completion: $0)
        }
    }

    private func queryGroups() throws {
        guard let all = try ask(.groups, source.admin.groups.list) else { return }
        facts.groups = all.filter { facts.mirror.settings.groups.matches($0.name) }
    }

    private func queryQuotas() throws {
        guard let found = try ask(.quotas, source.admin.survey.quotas) else { return }
        facts.quotaCount = found.quotas.values.map(\.count).reduce(0, +)
    }

    private func queryTransactions() throws {
        let open = try ask(.transactions) { source.admin.transactions.describeAll(.open, completion: $0) }
        if let open { facts.transactions = open }
    }

    private func queryTokens() throws {
        var request = DescribeDelegationTokenRequest()
        request.owners = nil
        guard let response = try ask(.tokens, { source.send(request, completion: $0) }) else { return }
        guard response.errorCode == .none else {
            // Kafka refuses a connection without a login before it looks whether it has tokens at all.
            let key = facts.source.settings["delegation.token.secret.key"]
            let hasNone = response.errorCode == .delegationTokenAuthDisabled || key?.source == .builtIn
            if !hasNone { noteFailure(ClientError(response.errorCode, doing: "listing the tokens"), of: .tokens) }
            return
        }
        facts.tokens = response.tokens.map {
            ImportFacts.Token(id: $0.tokenId, owner: "\($0.principalType):\($0.principalName)")
        }
    }

    // MARK: Both clusters

    private func queryDirectories(of side: Side) throws {
        for broker in facts[keyPath: side].metadata.brokers.keys.sorted() {
            facts[keyPath: side].directories[broker] = try ask(.sizes, of: side) {
                client(side).admin.cluster.describeLogDirectories(of: broker, completion: $0)
            }
        }
    }

    private func querySettings(of side: Side) throws {
        guard let broker = facts[keyPath: side].metadata.brokers.keys.min() else { return }
        let results = try session.wait { client(side).admin.settings.describe(of: [.broker(broker)], completion: $0) }
        switch results[0] {
        case .success(let settings):
            facts[keyPath: side].settings = Dictionary(settings.map { ($0.name, $0) }) { first, _ in first }
        case .failure(let error): noteFailure(error, of: .settings, at: side)
        }
    }

    /// Only groups of the new consumer protocol have settings that do something here.
    private func queryGroupSettings(of side: Side) throws {
        let names = facts.groups.filter { $0.type?.lowercased() == "consumer" }.map(\.name)
        guard !names.isEmpty else { return }
        let keys = GroupKey.all.filter(\.definition.hasEffect).map(\.name)
        let results = try session.wait {
            client(side).admin.settings.describe(of: names.map(SettingsOwner.group), names: keys, completion: $0)
        }
        for (name, result) in zip(names, results) {
            switch result {
            case .success(let settings):
                for setting in settings where setting.source == .group {
                    facts[keyPath: side].groupSettings[name, default: [:]][setting.name] = setting.value
                }
            case .failure(let error): noteFailure(error, of: .groupSettings, at: side)
            }
        }
    }

    private func queryAcls(of side: Side) throws {
        let result = try session.wait { client(side).admin.acls.describe(completion: $0) }
        switch result {
        case .success(let acls):
            facts[keyPath: side].acls = acls
            facts[keyPath: side].hasAuthorizer = true
        case .failure(let error) where error.code == .broker(.securityDisabled):
            facts[keyPath: side].hasAuthorizer = false
        case .failure(let error): noteFailure(error, of: .acls, at: side)
        }
    }

    private func queryUsers(of side: Side) throws {
        guard let users = try ask(.users, of: side, client(side).admin.users.describe) else { return }
        facts[keyPath: side].users = Set(users.keys.map(\.text))
    }

    // MARK: The speed

    /// Reads the beginning of the largest partition.
    private func measure() throws {
        let names = Set(facts.mirroredTopics.map(\.name))
        let largest = facts.source.sizes.filter { names.contains($0.key.topic) }.max { $0.value < $1.value }
        guard facts.status == nil, let (partition, size) = largest, size > 0 else { return }
        let starts = try session.wait { source.listOffsets([partition: .earliest], completion: $0) }
        switch starts[partition] {
        case .success(let start): try measure(partition, from: start.offset)
        case .failure(let error): noteFailure(error, of: .speed)
        case nil: break
        }
    }

    private func measure(_ partition: TopicPartition, from start: Int64) throws {
        let began = MonotonicTime.current()
        var offset = start
        var total: Int64 = 0
        do {
            while true {
                let fetched = try session.wait {
                    source.batches(of: partition, from: offset, atMost: 4 << 20, completion: $0)
                }.get()
                total += Int64(fetched.bytes.count)
                let time = MonotonicTime.current() - began
                if total > 0 { facts.measuredRate = max(total * 1_000 / max(time.milliseconds, 1), 1) }
                guard let next = Self.offset(after: fetched.bytes), offset < next, next < fetched.end else { return }
                guard time < Self.measuredTime, total < Self.measuredBytes else { return }
                offset = next
            }
        } catch let error as ClientError {
            if total == 0 { noteFailure(error, of: .speed) }
        }
    }

    /// The offset after the last whole batch; nil if there is none.
    private static func offset(after bytes: [UInt8]) -> Int64? {
        bytes.withUnsafeBytes { stored in
            var batches = RecordBatches(stored)
            var next: Int64?
            while let batch = try? batches.next() {
                next = batch.header.baseOffset &+ Int64(batch.header.lastOffsetDelta) &+ 1
            }
            return next
        }
    }
}
