import MartletArgumentParsing
import MartletBroker
import MartletBytes
import MartletCommandSession
import MartletConfiguration
import MartletFiles
import MartletMetadata
import MartletObjectStorage
import MartletObjectStoreGateway
import MartletPlainText
import MartletRemoteService
import MartletRemoteStorage
import MartletRuntime
import MartletTextFormats

struct RemoteRestoreCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "restore", abstract: "Make a new cluster from a restore point, or get one topic back",
            discussion: """
                Brings back topics, records, settings, offsets, schemas, users and queues as they were at one instant. Give \
                it the settings of one new broker. The command stores only the metadata: in the etcd that \
                martlet.metadata.store names, or else in the broker's log directory. That place has to be empty. The \
                brokers download the records when they start.

                Topics keep the retention and compaction settings that were in effect, whatever the new brokers' files say.

                The new cluster gets a store of its own at the same URL, so the original cluster may go on running.

                With --topic NAME, the command restores only that topic, into the running cluster. It then takes no URL and \
                has other options, which 'martlet remote restore --topic NAME --help' lists.
                """,
            examples: [
                Example("see what would come back", "martlet remote restore s3://backups/production --dry-run"),
                Example("restore to one broker", "martlet remote restore s3://backups/production --data restored"),
                Example(
                    "restore three brokers to an earlier time",
                    "martlet remote restore s3://backups/production --config server.properties --brokers 1,2,3 --at 2h"),
                Example("get a deleted topic back", "martlet remote restore --topic orders"),
            ], variants: ["--topic": RemoteRestoreTopicCommand.self],
            seeAlso: ["martlet remote points", "martlet remote status", "martlet remote delete"])
    }

    @Option(valueName: "NODES", help: "The node.id of each new broker, if the settings name an etcd.")
    var brokers: BrokersArgument?
    @OptionGroup var pointOptions: PointOptions
    @Flag(help: "Also take a partial point, in which transactions may be incomplete.")
    var allowPartial = false
    @Flag(
        help: "Also take a damaged point. Read all its records, and skip those that are missing or corrupt.")
    var allowDamage = false
    @Flag(
        help:
            "For a copy of the bucket: write nothing, and also take expired points. Nobody may delete from it meanwhile."
    )
    var noPin = false
    @Flag(help: "Turn off the retention of topics with expired records, and extend that of offsets by the point's age.")
    var keepExpired = false
    @Flag(help: "Only show what would be restored.")
    var dryRun = false
    @OptionGroup var options: StoreOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Settings of a new broker") var broker: BrokerOptions

    func run() throws {
        let terminal = Terminal.current()
        let configuration = try BrokerConfiguration(try broker.configurationInput())
        let target = try target(of: configuration)
        let now = WallTime.current()
        let selection = try pointOptions.selection(now: now)
        let newBroker = StoppedBroker(configuration, fileSystem: RealFileSystem())
        try runEventLoop { eventLoop, finish in
            newBroker.checkRestoreTarget(on: eventLoop) { finish(Result(failure: $0)) }
        }

        let session = try BucketSession(options, defaults: S3Options(configuration.settings))
        let store = try session.chooseStore().id
        let choice: ClusterRestore.Choice = try session.run { bucket, completion in
            ClusterRestore(from: store, in: bucket).choose(
                selection, allowsPartial: allowPartial, allowsDamage: allowDamage, allowsExpired: noPin,
                completion: completion)
        }
        var losses: [TopicIDPartition: PartitionLoss] = [:]
        if allowDamage { losses = try session.run { LossForecast(of: choice.point, in: $0).run(completion: $1) } }
        let retention = RestoredRetention(of: choice.point)
        let expired: [ExpiredRecords] = try session.run { bucket, completion in
            ExpiryForecast(of: choice.point, in: bucket, now: now).run(with: retention, completion: completion)
        }
        let retentionPlan = RetentionPlan(
            retention, expired: expired, keepsExpired: keepExpired, pointTime: choice.point.name.time, now: now)
        let plan = RestorePlan(choice: choice, losses: losses, target: target, retention: retentionPlan, now: now)
        if output.json { terminal.writeError(plan.text) } else { try terminal.write(plan.text) }
        guard !dryRun else {
            let subject: KeyValuePairs<String, JSON?> = [
                "point": .string("\(choice.point.name)"), "time": .integer(choice.point.name.time),
                "isComplete": .bool(choice.point.name.isComplete), "topics": .array(plan.topicNames.map(JSON.string)),
                "retention": retentionPlan.json,
            ]
            return try terminal.write(
                output.choose("\nnothing was changed: this was a dry run\n", result: "planned", subject))
        }

        let image: ClusterImage = try session.run { bucket, completion in
            ClusterRestore(from: store, in: bucket).prepare(
                choice.point, for: target, retention: retentionPlan.settings, url: "\(options.url)",
                writesToBucket: !noPin, skippingDamageOf: Set(losses.keys), completion: completion)
        }
        let newStore = image.remote.store.map { "\($0.id)" } ?? ""
        do {
            try runEventLoop { eventLoop, finish in
                newBroker.store(restored: image, on: eventLoop) { finish(Result(failure: $0)) }
            }
        } catch  where !noPin {
            let cleanUp = "martlet remote delete \(options.url) --store \(newStore) --force"
            throw RemoteError.other("\(error). Nothing was restored; delete the unused store with '\(cleanUp)'")
        }
        let text = conclusion(
            for: target, store: newStore, hasUsers: image.accounts.hasHadUsers,
            brokersWait: configuration.metadataStore?.createsCluster == false)
        try terminal.write(
            output.choose(
                text, result: "restored",
                ["point": .string("\(choice.point.name)"), "store": .string(newStore), "retention": retentionPlan.json])
        )
    }

    private func target(of configuration: BrokerConfiguration) throws -> RestoreTarget {
        switch (configuration.metadataStore, brokers) {
        case (nil, nil):
            return .standalone(NodeID(configuration.nodeId))
        case (nil, .some):
            throw ValidationError(
                "--brokers needs the etcd of the new cluster",
                hint: "Add --config FILE, or --set martlet.metadata.store=etcd://HOST:PORT/NAME.")
        case (.some, nil):
            throw ValidationError("name the new cluster's brokers with --brokers", hint: "For example --brokers 1,2,3.")
        case (.some, let brokers?):
            return .cluster(Set(brokers.ids).sorted().map { NodeID($0) })
        }
    }

    private func conclusion(for target: RestoreTarget, store: String, hasUsers: Bool, brokersWait: Bool) -> String {
        let backup =
            noPin
            ? "The new cluster has no backup until you run 'martlet remote claim'."
            : "The new cluster's store is \(store)."
        var lines = ["", "The metadata is restored. \(backup)"]
        if brokersWait {
            lines.append("The installed brokers now download the records. 'martlet cluster finish' waits for them.")
        } else {
            let subject = target.brokers.count == 1 ? "the broker" : "all brokers"
            let settings = ["martlet.remote.url=\(options.url)"] + options.bucket.brokerSettings
            lines.append("Start \(subject) with these settings, and run 'martlet remote status --wait':")
            lines += settings.map { "  \($0)" }
        }
        if hasUsers {
            lines.append("The users have their old passwords. If yours is refused, run this beside client.properties:")
            lines.append("  martlet user create admin --command-config rescue.properties < admin.password")
        }
        return lines.map { "\($0)\n" }.joined()
    }
}

extension Result<Void, any Error> {
    /// A success for nil.
    fileprivate init(failure: (any Error)?) { self = failure.map(Self.failure) ?? .success(()) }
}
