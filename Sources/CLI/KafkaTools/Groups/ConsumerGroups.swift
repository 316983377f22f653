import MartletAdminCore
import MartletArgumentParsing
import MartletBytes
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletPlainText

/// The actions of `kafka-consumer-groups`. Each prints its result.
///
/// As with Kafka's tool, what a broker refuses is printed on standard output. Kafka's exit status is 0 all the same. Here it is 1,
/// unless something that was to be deleted does not exist: scripts clean up that way.
struct ConsumerGroups {
    enum View { case offsets, members, state }

    private struct Table {
        let text: String
        /// Why figures are missing.
        let problems: [String]
    }

    let session: ClusterSession

    /// Runs actions, and prints the error of a request that ends them.
    func perform(_ actions: () throws -> Void) throws {
        do {
            try actions()
        } catch let error as ClientError {
            writeFailure(error.javaText)
            throw error
        }
    }

    /// Finds the groups of consumers: not those of Kafka Connect, of share consumers or of Kafka Streams' own protocol.
    func find() throws -> [ListedGroup] {
        try session.call(session.admin.groups.list).filter { ["", "consumer"].contains($0.protocolType) }
    }

    /// - Parameters:
    ///   - states: in lower case. Nil leaves their column out, and an empty set shows groups in any state.
    ///   - types: likewise.
    func list(states: Set<String>?, types: Set<String>?) throws {
        func isSelected(_ value: String?, by filter: Set<String>?) -> Bool {
            guard let filter, !filter.isEmpty else { return true }
            return filter.contains(value?.lowercased() ?? "")
        }
        let groups = try find().filter { isSelected($0.state, by: states) && isSelected($0.type, by: types) }
        if states == nil, types == nil {
            session.write(groups.map { "\($0.name)\n" }.joined())
        } else {
            session.write(GroupTables.list(groups, showsType: types != nil, showsState: states != nil))
        }
    }

    /// Prints no table unless all groups can be described.
    func describe(_ names: [String], view: View, isVerbose: Bool) throws {
        var tables: [Table] = []
        for name in names {
            do {
                tables.append(try describe(name, view: view, isVerbose: isVerbose))
            } catch let error as ClientError where error.code == .broker(.groupIdNotFound) {
                writeFailure(error.javaText(message: "Group \(name) not found."))
                session.report(error)
                throw ExitCode.failure
            }
        }
        session.write(tables.map(\.text).joined())
        try session.failIfIncomplete(because: tables.flatMap(\.problems))
    }

    func delete(_ names: [String]) throws {
        var deleted: [String] = []
        var failures = ""
        var isComplete = true
        for name in names {
            do {
                try session.call { session.admin.groups.delete(name, completion: $0) }
                deleted.append(name)
            } catch let error as ClientError where !error.isOfConnection {
                failures += "* Group '\(name)' could not be deleted due to: \(error.javaText)\n"
                if !error.isOfMissingThing { isComplete = false }
            }
        }
        let list = deleted.map { "'\($0)'" }.joined(separator: ", ")
        if failures.isEmpty {
            session.write("Deletion of requested consumer groups (\(list)) was successful.\n")
        } else {
            writeError("Deletion of some consumer groups failed:")
            session.write(failures)
            if !deleted.isEmpty { session.write("\nThese consumer groups were deleted successfully: \(list)\n") }
        }
        guard isComplete else { throw ExitCode.failure }
    }

    /// A topic that is missing or forbidden gets a row with its error, and does not hold up the others.
    func deleteOffsets(of group: String, in topics: [PartitionSelection]) throws {
        let wholeTopics = Set(topics.filter { $0.partitions == nil }.map(\.topic)).sorted()
        let cluster = try session.call { session.client.describeCluster(topics: wholeTopics, completion: $0) }
        var selected = Set(topics.flatMap { $0.namedPartitions ?? [] })
        var skipped: [OffsetDeletionRow] = []
        for name in wholeTopics {
            if let topic = cluster.topics[name] {
                selected.formUnion(topic.partitions.map { TopicPartition(topic: name, partition: $0.index) })
            } else {
                let error = ClientError(
                    cluster.topicErrors[name] ?? .unknownTopicOrPartition, doing: "finding topic \(name)")
                skipped.append(OffsetDeletionRow(topic: name, partition: nil, error: error))
            }
        }
        let partitions = selected.sorted()
        let result = try session.wait { session.admin.groups.deleteOffsets(of: group, in: partitions, completion: $0) }
        if case .failure(let error) = result, error.isOfConnection {
            session.report(error)
            throw ExitCode.failure
        }
        try reportDeletion(of: partitions, in: group, skipped: skipped, result: result)
    }

    func writeError(_ text: String) { session.write("\nError: \(text)\n") }

    private func writeFailure(_ javaText: String) {
        writeError("Executing consumer group command failed due to \(javaText)")
    }

    private func describe(_ name: String, view: View, isVerbose: Bool) throws -> Table {
        guard view != .offsets else {
            let report = try session.call { session.admin.groups.report(on: name, completion: $0) }
            try check(report.description)
            // The table does not say whether the group is stuck, so only a missing end makes it partial.
            let problems = report.unknownEnds.isEmpty ? [] : report.problems
            return Table(text: GroupTables.offsets(report, isVerbose: isVerbose), problems: problems)
        }
        let group = try session.call { session.admin.groups.describe(name, completion: $0) }
        try check(group)
        if view == .members { return Table(text: GroupTables.members(of: group, isVerbose: isVerbose), problems: []) }
        let coordinator = session.client.metadata.brokers[group.coordinator]?.endpoint
        return Table(text: GroupTables.state(of: group, coordinator: coordinator, isVerbose: isVerbose), problems: [])
    }

    /// Throws unless the group is one of consumers, and notes on standard error if it is not stable.
    private func check(_ group: GroupDescription) throws(ClientError) {
        guard group.kind == .classic || group.kind == .consumer else {
            throw ClientError(.groupIdNotFound, doing: "describing group \(group.name)")
        }
        let name = group.name.onOneLine
        switch group.state {
        case "Stable": break
        case "Empty": session.terminal.writeError("\nConsumer group '\(name)' has no active members.\n")
        default: session.terminal.writeError("\nWarning: Consumer group '\(name)' is rebalancing.\n")
        }
    }

    private func reportDeletion(
        of partitions: [TopicPartition], in group: String, skipped: [OffsetDeletionRow],
        result: Result<PartitionOutcomes, ClientError>
    ) throws {
        let outcomes = partitions.map { partition -> OffsetDeletionRow in
            let outcome = result.flatMap { $0[partition] }
            let error: ClientError? = if case .failure(let error) = outcome { error } else { nil }
            return OffsetDeletionRow(topic: partition.topic, partition: partition.partition, error: error)
        }
        if case .failure(let error) = result {
            writeError(error.javaMessage)
        } else if outcomes.contains(where: { $0.error != nil }) {
            writeError("Encountered some partition-level error, see the follow-up details.")
        } else {
            session.write("Request succeeded for deleting offsets from group \(group).\n")
        }
        session.write(GroupTables.deletedOffsets((skipped + outcomes).sorted { $0.topic < $1.topic }))
        var errors = (skipped + outcomes).compactMap(\.error)
        if case .failure(let error) = result { errors.append(error) }
        guard errors.allSatisfy(\.isOfMissingThing) else { throw ExitCode.failure }
    }
}

extension ClientError {
    fileprivate var isOfMissingThing: Bool {
        code == .broker(.groupIdNotFound) || code == .broker(.unknownTopicOrPartition)
    }
}
