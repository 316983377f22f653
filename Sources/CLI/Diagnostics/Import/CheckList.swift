import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletMirrorTools
import MartletMirroring
import MartletPlainText
import MartletServerAdmin

/// What an import will bring, how long it takes, and what has to be done by hand. It follows from the facts alone.
package struct CheckList {
    package let facts: ImportFacts
    package let transfer: SettingsTransfer
    /// Completes a suggested command.
    package let hint: (String) -> String
    package var diagnosis = Diagnosis()

    package init(_ facts: ImportFacts, hint: @escaping (String) -> String) {
        self.facts = facts
        transfer = SettingsTransfer(facts)
        self.hint = hint
        let source = facts.source.metadata
        let target = facts.target.metadata
        diagnosis.observe("source", "\(facts.mirror.settings.source), \(counted(source.brokers.count, "broker"))")
        diagnosis.observe("here", counted(target.brokers.count, "broker"))
        checkTopics()
        checkRecords()
        checkDryRun()
        checkSize()
        checkGroups()
        checkSchemas()
        checkAcls()
        checkLogins()
        checkSettings()
        checkTransactions()
        for (query, ofSource, error) in facts.failedQueries { note(query, ofSource: ofSource, error) }
    }

    /// Lines below the first one of a finding's fix.
    func lines(_ lines: [String]) -> String { lines.map { "\n      " + $0.printable }.joined() }

    // MARK: Topics

    private mutating func checkTopics() {
        let topics = facts.mirroredTopics
        let taken = facts.blockedTopics.map(facts.targetName)
        let partitions = topics.map { Int($0.partitionCount) }.reduce(0, +)
        diagnosis.observe("topics", "\(counted(topics.count, "topic")), \(counted(partitions, "partition"))")
        let excluded = facts.source.metadata.topics.keys.filter(facts.mirror.settings.topics.excluded.matches)
        if !excluded.isEmpty { diagnosis.observe("excluded", excluded.sorted().joined(separator: ", ").printable) }
        if !taken.isEmpty {
            diagnosis.find(
                .warning, "topic.exists", "topics exist here already: \(named(taken.sorted()))",
                why: "Such a topic is left alone: its records and offsets at the source are not mirrored.",
                fix: "delete it here, and it is mirrored:"
                    + lines(taken.sorted().map { hint("martlet topic delete \($0.shellWord)") }))
        }
        let brokers = facts.target.metadata.brokers.count
        let narrowed = topics.filter { $0.replicationFactor > brokers }.map(\.name.printable)
        if !narrowed.isEmpty {
            diagnosis.find(
                .warning, "topic.replicas", "\(named(narrowed)) will have fewer replicas than at the source",
                why:
                    "This cluster has \(counted(brokers, "broker")). The source's min.insync.replicas is not mirrored then.",
                fix: "add brokers before the import; later, 'martlet cluster move' gives a topic more replicas")
        }
        let tiered = topics.filter { $0.settings["remote.storage.enable"] == "true" }.map(\.name.printable)
        if !tiered.isEmpty {
            diagnosis.find(
                .warning, "topic.tiered", "tiered storage is used by \(named(tiered))",
                why:
                    "The copies are not tiered until you make them so. The size and the time above leave out those in remote storage.",
                fix: "provide disks for them too, make the copies tiered, or leave such a topic out with --exclude")
        }
        let dropped = topics.filter { !$0.keysNotMirrored.isEmpty }
        if !dropped.isEmpty {
            diagnosis.find(
                .note, "topic.settings", "settings of \(counted(dropped.count, "topic")) are not mirrored",
                why: "They belong to the source's machines, or mean nothing here.",
                fix: "after the switch, set what is still wanted by 'martlet config set --topic NAME':"
                    + lines(dropped.map { "\($0.name): \($0.keysNotMirrored.joined(separator: ", "))" }))
        }
    }

    /// A mirror is created even if it cannot read a single record.
    private mutating func checkRecords() {
        let names = facts.mirroredTopics.map(\.name)
        let unreadable = names.filter(facts.unreadableTopics.contains)
        if !unreadable.isEmpty {
            diagnosis.find(
                .error, "topic.unreadable",
                "the login at the source may not read \(counted(unreadable.count, "topic"))",
                why: "Their mirrored topics would stay empty, and hold up the promotion.",
                fix: "allow it Read on these topics, or leave them out with --exclude:" + lines(unreadable))
        }
        let offline = names.filter {
            facts.source.metadata.topics[$0]?.partitions.contains { $0.leader == nil } == true
        }
        guard !offline.isEmpty else { return }
        diagnosis.find(
            .warning, "topic.offline", "partitions of \(counted(offline.count, "topic")) have no leader at the source",
            why: "These partitions are not mirrored until they have one, and hold up the promotion.",
            fix: "start their brokers, or leave the topics out with --exclude:" + lines(offline))
    }

    private mutating func checkDryRun() {
        guard let dryRun = facts.dryRun else { return }
        if let problem = dryRun.problem {
            diagnosis.find(
                .error, "mirror.problem", "the brokers here cannot begin to mirror",
                why: (problem.hasSuffix(".") ? problem : problem + ".").printable,
                fix: MirrorSession.advice(onFirstRound: problem).split(separator: "\n").joined(separator: " "))
        }
        let known = facts.blockedTopics.map { "topic \($0.name) is not mirrored:" }
        let remarks = dryRun.remarks.filter { remark in !known.contains(where: remark.hasPrefix) }
        guard !remarks.isEmpty else { return }
        diagnosis.find(
            .warning, "mirror.remarks", "some things are not mirrored, or will not work here",
            why: "The brokers here have tried the import without storing anything. It goes on despite these.",
            fix: "see whether clients need them:" + lines(remarks))
    }

    private mutating func checkSize() {
        guard !facts.source.directories.isEmpty else {
            return diagnosis.observe("size", "not known, and so is the time")
        }
        let sizes = facts.source.sizes
        let mirrored = facts.target.sizes
        let brokers = facts.target.metadata.brokers.count
        let standard = facts.target["default.replication.factor"].flatMap { Int16($0) } ?? 1
        // Sums of what brokers have told cannot overflow in floating point.
        var all = 0.0
        var rest = 0.0
        var needed = 0.0
        for topic in facts.mirroredTopics {
            for index in 0..<topic.partitionCount {
                let size = sizes[TopicPartition(topic: topic.name, partition: index)] ?? 0
                let missing = max(
                    size - (mirrored[TopicPartition(topic: facts.targetName(of: topic), partition: index)] ?? 0), 0)
                all = all + Double(size)
                rest = rest + Double(missing)
                needed += Double(missing) * Double(min(Int(max(topic.replicationFactor, standard)), brokers))
            }
        }
        let spaces = facts.target.directories.values.joined().compactMap(\.space)
        let free = spaces.isEmpty ? nil : spaces.map { Double($0.usable.asByteCount) }.reduce(0, +)
        diagnosis.observe(
            "size",
            "\(text(all)); \(text(needed)) more on the disks here, with replicas"
                + (free.map { "; \(text($0)) are free" } ?? ""))
        observeTime(for: rest)
        guard let free, needed > free * 0.8 else { return }
        diagnosis.find(
            needed > free ? .error : .warning, "disk.space",
            "the mirrored topics need \(text(needed)), and \(text(free)) are free",
            why: "A broker whose disk is full takes no records, and the source grows meanwhile.",
            fix: "add disks or brokers, or leave topics out with --exclude")
    }

    private func text(_ bytes: Double) -> String { byteCountText(Int64(min(bytes, 1e18))) }

    private mutating func observeTime(for bytes: Double) {
        let limit =
            facts.status.map { $0[.bytesPerSecond].flatMap { Int64($0) } } ?? facts.mirror.settings.bytesPerSecond
        guard bytes > 0, let rate = [limit, facts.measuredRate].compactMap({ $0 }).filter({ $0 > 0 }).min() else {
            return
        }
        let milliseconds = Int64(min(bytes * 1_000 / Double(rate), 1e15))
        let time = milliseconds < 60_000 ? "less than a minute" : "about \(Waiting.text(milliseconds))"
        let origin =
            rate == limit
            ? "the limit of --throttle" : "as this command has read one partition; the brokers' speed may differ"
        diagnosis.observe(
            "time", "\(time) at \(byteCountText(rate))/s (\(origin)), plus what producers write meanwhile")
    }

    // MARK: Clients

    private mutating func checkGroups() {
        diagnosis.observe("groups", counted(facts.groups.count, "group"))
        let share = facts.groups.filter { $0.type?.lowercased() == "share" }.map(\.name)
        if !share.isEmpty {
            diagnosis.find(
                .note, "group.share", "share groups may get some finished jobs again",
                why: "Brokers do not tell which records after a group's start offset are accepted.",
                fix: "let their workers finish the jobs that they hold before you stop them:"
                    + lines(share))
        }
        // Brokers before Kafka 2.6 do not list the state.
        let active = facts.groups.filter { !["empty", "dead"].contains($0.state?.lowercased()) }
        guard !active.isEmpty else { return }
        let verb = active.contains { $0.state == nil } ? "may have" : active.count == 1 ? "has" : "have"
        diagnosis.find(
            .note, "group.members", "\(counted(active.count, "group")) \(verb) members at the source",
            why: "What they read there after the switch, they read here again.",
            fix: "stop them before the promotion, and start them here after it:" + lines(active.map(\.name)))
    }

    private mutating func checkTransactions() {
        let open = facts.transactions.sorted { $0.id < $1.id }
        guard !open.isEmpty else { return }
        diagnosis.find(
            .note, "transaction.open", "the source has \(counted(open.count, "open transaction"))",
            why:
                "The promotion waits for their ends. A producer cannot go on with one here, and has to be started anew.",
            fix: "let them end before the switch, or end one at the source by 'martlet txn abort':"
                + lines(open.map { "\($0.id): \($0.state), in \(counted($0.partitions.count, "partition"))" }))
    }

    private mutating func checkSchemas() {
        let name = TopicSelection.schemasTopic
        switch facts.mirror.settings.schemas {
        case .none: return diagnosis.observe("schemas", "are not mirrored")
        case .registry(let url): diagnosis.observe("schemas", "from \(url), with their ids")
        case .topic:
            guard facts.source.metadata.topics[name] != nil else {
                return diagnosis.observe("schemas", "the source shows no \(name); --from-registry URL names a registry")
            }
            diagnosis.observe("schemas", "from the source's \(name), with their ids")
        }
        if facts.target["martlet.registry.listeners"] == "" {
            diagnosis.find(
                .warning, "schema.listener", "this cluster does not serve its schema registry",
                why: "The schemas are mirrored, but no serializer can request them.",
                fix:
                    "set martlet.registry.listeners=HOST:8081 in the brokers' settings, and schema.registry.url in the clients'"
            )
        }
        guard facts.status == nil, facts.mirror.settings.schemaContext == nil, facts.target.metadata.topics[name] != nil
        else { return }
        diagnosis.find(
            .note, "schema.context", "the registry here is in use",
            why: "If it has schemas that the source lacks, the source's go into the context .\(facts.mirror.name).",
            fix:
                "then add /contexts/.\(facts.mirror.name) to the clients' schema.registry.url; 'martlet mirror status' shows it"
        )
    }

    // MARK: Settings

    private mutating func checkSettings() {
        let changes = transfer.changes.map { "\($0.setting.name)=\($0.setting.value ?? "") for \($0.owner)" }
        if !changes.isEmpty {
            diagnosis.find(
                .note, "settings.taken", "the import takes over \(counted(changes.count, "setting"))",
                why: "They are set once. Running the command again sets those that the source has got since.",
                fix: "nothing; 'martlet config set' changes them:" + lines(changes))
        }
        if !transfer.withheld.isEmpty {
            diagnosis.find(
                .warning, "settings.withheld", "settings that the source has are not changed here",
                why: "This cluster has topics of its own, which they would change too, or values of its own.",
                fix: "set those that are wanted:"
                    + lines(transfer.withheld.map { hint("martlet config set --broker default \($0.shellWord)") }))
        }
        if !transfer.forFile.isEmpty {
            diagnosis.find(
                .warning, "settings.file", "the source has other values for settings that need a restart",
                why: "Clients may rely on them.",
                fix: "put those that are wanted into the brokers' settings file:" + lines(transfer.forFile))
        }
        if !transfer.withoutEffect.isEmpty {
            diagnosis.find(
                .note, "settings.without.effect", "the source has settings that have no effect here",
                why: "Martlet does not need them, or does not have what they are for.",
                fix: "look whether anything relies on them:" + lines(transfer.withoutEffect))
        }
        if !transfer.left.isEmpty {
            diagnosis.observe(
                "not taken", "settings of machines, listeners and security: \(named(transfer.left).printable)")
        }
    }

    // MARK: What is not known

    private mutating func note(_ query: ImportFacts.Query, ofSource: Bool, _ error: ClientError) {
        let byHand =
            switch query {
            case .topics: "no mirror can work without them"
            case .sizes: "compare the size of the source's log.dirs with the free space here"
            case .settings, .groupSettings: "compare the settings by hand"
            case .acls: "add the ACLs by 'martlet acl grant'"
            case .users: "give each user a password by 'martlet user create'"
            case .quotas: "add the quotas by 'martlet quota set'"
            case .groups: "look at the groups with kafka-consumer-groups.sh"
            case .transactions: "'martlet mirror promote' names those that it waits for"
            case .tokens: "list them with kafka-delegation-tokens.sh, and create new ones here"
            case .speed: "'martlet mirror status' shows how the mirror advances"
            case .rights: "'martlet mirror status' names the topics that cannot be read"
            case .dryRun: "'martlet mirror status' names what is not mirrored"
            }
        let isTooOld = error.code == .unsupportedVersion
        let remedy =
            ofSource ? "use a login with more permissions in --from-config" : "use a login with more permissions"
        // The import needs the same permission as its dry run.
        let isFatal = query == .topics || query == .dryRun && error.code == .broker(.clusterAuthorizationFailed)
        diagnosis.find(
            isFatal ? .error : .warning, "unanswered",
            "\(ofSource ? "the source" : "this cluster") does not report \(query.rawValue)",
            why: isTooOld ? "Its version of Kafka does not have that request." : "\(error).".printable,
            fix: isTooOld ? byHand : "\(error.isRetriable ? "try again" : remedy); else \(byHand)")
    }
}
