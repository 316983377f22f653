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

/// Collects the facts for an import, with one request after another. It changes nothing.
package final class ImportExamination {
    private typealias Step = (_ next: @escaping () -> Void) -> Void
    private typealias Side = WritableKeyPath<ImportFacts, ImportFacts.Cluster>

    /// The speed is measured for so long, or over so many bytes.
    private static let measuredTime = Interval.seconds(2)
    private static let measuredBytes: Int64 = 256 << 20

    private let session: MirrorSession
    private let source: Client
    private var facts: ImportFacts

    package init(_ mirror: NewMirror, from addresses: [BrokerAddress], security: LinkSecurity, _ session: MirrorSession)
    {
        var configuration = session.client.configuration
        configuration.bootstrapServers = addresses
        configuration.allowAutoTopicCreation = false
        source = Client(
            loop: session.loop.secured(by: security), configuration: configuration,
            seed: .random(in: 0 ... .max))
        self.session = session
        facts = ImportFacts(mirror: mirror)
    }

    /// Fails the session if a cluster cannot be reached.
    package func run(completion: @escaping (ImportFacts) -> Void) {
        let ofBoth = [\ImportFacts.source, \ImportFacts.target].flatMap { (side: Side) -> [Step] in
            [
                { self.queryDirectories(side, $0) }, { self.querySettings(side, $0) },
                { self.queryGroupSettings(side, $0) },
                { self.queryAcls(side, $0) }, { self.queryUsers(side, $0) },
            ]
        }
        let first: [Step] = [
            reachSource, queryTarget, queryTopics, queryRights, queryGroups, queryQuotas, queryTransactions,
        ]
        perform((first + ofBoth + [queryTokens, queryDryRun, measure])[...]) { [self] in
            source.close()
            completion(facts)
        }
    }

    private func perform(_ steps: ArraySlice<Step>, completion: @escaping () -> Void) {
        guard let step = steps.first else { return completion() }
        step { self.perform(steps.dropFirst(), completion: completion) }
    }

    private func client(_ side: Side) -> Client { side == \.source ? source : session.client }

    /// Returns a completion that keeps the response, or why there is none, and goes on.
    private func note<Value>(
        _ query: ImportFacts.Query, of side: Side = \.source, _ next: @escaping () -> Void,
        _ keep: @escaping (Value) -> Void
    ) -> (Result<Value, ClientError>) -> Void {
        { [self] result in
            switch result {
            case .success(let value): keep(value)
            case .failure(let error):
                let ofSource = side == \.source
                if !facts.failedQueries.contains(where: { $0.query == query && $0.ofSource == ofSource }) {
                    facts.failedQueries.append((query, ofSource, error))
                }
            }
            next()
        }
    }

    // MARK: One of the clusters

    private func reachSource(_ next: @escaping () -> Void) {
        source.describeCluster { [self] result in
            switch result {
            case .success(let cluster):
                facts.source.metadata = cluster
                next()
            case .failure(let error):
                source.close()
                session.refuse(
                    "the source \(facts.mirror.settings.source): \(error)",
                    advice: "--from names a broker of the source; --from-config FILE has TLS and the login for it.")
            }
        }
    }

    private func queryTarget(_ next: @escaping () -> Void) {
        session.client.describeCluster(
            completion: session.orFail { [self] cluster in
                facts.target.metadata = cluster
                session.send(MirrorCommand(.describe, "")) { [self] mirrors in
                    facts.status = mirrors.first { $0.name == facts.mirror.name }
                    next()
                }
            })
    }

    private func queryTopics(_ next: @escaping () -> Void) {
        source.admin.survey.topics(
            facts.mirror.settings.topics, completion: note(.topics, next) { self.facts.topics = $0.topics })
    }

    /// Brokers before Kafka 2.3 do not tell.
    private func queryRights(_ next: @escaping () -> Void) {
        let request = MetadataRequest(topics: nil, allowAutoTopicCreation: false)
        let keep = note(.rights, next) { (response: MetadataResponse) in
            let refused = response.topics.filter { !AuthorizedOperations($0.topicAuthorizedOperations).allows(.read) }
            self.facts.unreadableTopics = Set(refused.compactMap(\.name))
        }
        source.send(request, adapt: { $0.includeTopicAuthorizedOperations = $1 >= 8 }, completion: keep)
    }

    private func queryDryRun(_ next: @escaping () -> Void) {
        guard facts.status == nil else { return next() }
        session.client.admin.mirrors.dryRun(
            mirror: facts.mirror.name, facts.mirror.settings,
            completion: note(.dryRun, of: \.target, next) { self.facts.dryRun = $0 })
    }

    private func queryGroups(_ next: @escaping () -> Void) {
        source.admin.groups.list(
            completion: note(.groups, next) { [self] all in
                facts.groups = all.filter { facts.mirror.settings.groups.matches($0.name) }
            })
    }

    private func queryQuotas(_ next: @escaping () -> Void) {
        source.admin.survey.quotas(
            completion: note(.quotas, next) { self.facts.quotaCount = $0.quotas.values.map(\.count).reduce(0, +) })
    }

    private func queryTransactions(_ next: @escaping () -> Void) {
        source.admin.transactions.describeAll(
            .open, completion: note(.transactions, next) { self.facts.transactions = $0 })
    }

    private func queryTokens(_ next: @escaping () -> Void) {
        var request = DescribeDelegationTokenRequest()
        request.owners = nil
        let keep = note(.tokens, next) { (response: DescribeDelegationTokenResponse) in
            self.facts.tokens = response.tokens.map {
                ImportFacts.Token(id: $0.tokenId, owner: "\($0.principalType):\($0.principalName)")
            }
        }
        // Kafka refuses a connection without a login before it looks whether it has tokens at all.
        source.send(request) { [self] result in
            guard case .success(let response) = result, response.errorCode != .none else { return keep(result) }
            let key = facts.source.settings["delegation.token.secret.key"]
            let hasNone =
                response.errorCode == .delegationTokenAuthDisabled || key?.source == .builtIn
            if hasNone { next() } else { keep(.failure(ClientError(response.errorCode, doing: "listing the tokens"))) }
        }
    }

    // MARK: Both clusters

    private func queryDirectories(_ side: Side, _ next: @escaping () -> Void) {
        let steps = facts[keyPath: side].metadata.brokers.keys.sorted().map { broker -> Step in
            { [self] next in
                client(side).admin.cluster.describeLogDirectories(
                    of: broker,
                    completion: note(.sizes, of: side, next) { self.facts[keyPath: side].directories[broker] = $0 })
            }
        }
        perform(steps[...], completion: next)
    }

    private func querySettings(_ side: Side, _ next: @escaping () -> Void) {
        guard let broker = facts[keyPath: side].metadata.brokers.keys.min() else { return next() }
        let keep = note(.settings, of: side, next) { (settings: [DescribedSetting]) in
            self.facts[keyPath: side].settings = Dictionary(settings.map { ($0.name, $0) }) { first, _ in first }
        }
        client(side).admin.settings.describe(of: [.broker(broker)]) { keep($0[0]) }
    }

    /// Only groups of the new consumer protocol have settings that do something here.
    private func queryGroupSettings(_ side: Side, _ next: @escaping () -> Void) {
        let names = facts.groups.filter { $0.type?.lowercased() == "consumer" }.map(\.name)
        guard !names.isEmpty else { return next() }
        let keys = GroupKey.all.filter(\.definition.hasEffect).map(\.name)
        client(side).admin.settings.describe(of: names.map { .group($0) }, names: keys) { [self] results in
            for (name, result) in zip(names, results) {
                let keep = note(.groupSettings, of: side, {}) { (settings: [DescribedSetting]) in
                    for setting in settings where setting.source == .group {
                        self.facts[keyPath: side].groupSettings[name, default: [:]][setting.name] = setting.value
                    }
                }
                keep(result)
            }
            next()
        }
    }

    private func queryAcls(_ side: Side, _ next: @escaping () -> Void) {
        client(side).admin.acls.describe { [self] result in
            if case .failure(let error) = result, error.code == .broker(.securityDisabled) {
                facts[keyPath: side].hasAuthorizer = false
                return next()
            }
            let keep = note(.acls, of: side, next) { [self] in
                facts[keyPath: side].acls = $0
                facts[keyPath: side].hasAuthorizer = true
            }
            keep(result)
        }
    }

    private func queryUsers(_ side: Side, _ next: @escaping () -> Void) {
        client(side).admin.users.describe(
            completion: note(.users, of: side, next) { self.facts[keyPath: side].users = Set($0.keys.map(\.text)) })
    }

    // MARK: The speed

    /// Reads the beginning of the largest partition.
    private func measure(_ next: @escaping () -> Void) {
        let names = Set(facts.mirroredTopics.map(\.name))
        let largest = facts.source.sizes.filter { names.contains($0.key.topic) }.max { $0.value < $1.value }
        guard facts.status == nil, let (partition, size) = largest, size > 0 else { return next() }
        source.listOffsets([partition: .earliest]) { [self] results in
            guard let result = results[partition] else { return next() }
            guard case .success(let start) = result else { return note(.speed, next) { _ in }(result) }
            fetch(partition, from: start.offset, began: .current(), bytes: 0, next)
        }
    }

    private func fetch(
        _ partition: TopicPartition, from offset: Int64, began: MonotonicTime, bytes: Int64,
        _ next: @escaping () -> Void
    ) {
        source.batches(of: partition, from: offset, atMost: 4 << 20) { [self] result in
            guard case .success(let fetched) = result else {
                return bytes > 0 ? next() : note(.speed, next) { _ in }(result)
            }
            let total = bytes + Int64(fetched.bytes.count)
            let time = MonotonicTime.current() - began
            if total > 0 { facts.measuredRate = max(total * 1_000 / max(time.milliseconds, 1), 1) }
            let behind = fetched.bytes.withUnsafeBytes { stored in
                var batches = RecordBatches(stored)
                var behind = offset
                while let batch = try? batches.next() {
                    behind = batch.header.baseOffset &+ Int64(batch.header.lastOffsetDelta) &+ 1
                }
                return behind
            }
            guard offset < behind, behind < fetched.end, time < Self.measuredTime, total < Self.measuredBytes else {
                return next()
            }
            fetch(partition, from: behind, began: began, bytes: total, next)
        }
    }
}
