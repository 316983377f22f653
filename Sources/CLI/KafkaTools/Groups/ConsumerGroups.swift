import MartletAdminCore
import MartletArgumentParsing
import MartletBytes
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletPlainText

/// The actions of `kafka-consumer-groups`. Each prints its result and finishes the session.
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

    /// Finds the groups of consumers: not those of Kafka Connect, of share consumers or of Kafka Streams' own protocol.
    func find(completion: @escaping ([ListedGroup]) -> Void) {
        session.admin.groups.list(
            completion: orFail { groups in
                completion(groups.filter { ["", "consumer"].contains($0.protocolType) })
            })
    }

    /// - Parameters:
    ///   - states: in lower case. Nil leaves their column out, and an empty set shows groups in any state.
    ///   - types: likewise.
    func list(states: Set<String>?, types: Set<String>?) {
        func isSelected(_ value: String?, by filter: Set<String>?) -> Bool {
            guard let filter, !filter.isEmpty else { return true }
            return filter.contains(value?.lowercased() ?? "")
        }
        find { all in
            let groups = all.filter { isSelected($0.state, by: states) && isSelected($0.type, by: types) }
            if states == nil, types == nil {
                session.write(groups.map { "\($0.name)\n" }.joined())
            } else {
                session.write(GroupTables.list(groups, showsType: types != nil, showsState: states != nil))
            }
            session.finish()
        }
    }

    /// Prints no table unless all groups can be described.
    func describe(_ names: [String], view: View, isVerbose: Bool) {
        var tables = ""
        var problems: [String] = []
        let finish = orFail { (_: Void) in
            session.write(tables)
            session.finish(lacking: problems)
        }
        session.client.changeEach(names, completion: finish) { name, next in
            describe(name, view: view, isVerbose: isVerbose) { result in
                if case .success(let table) = result {
                    tables += table.text
                    problems += table.problems
                }
                guard case .failure(let error) = result, error.code == .broker(.groupIdNotFound) else {
                    return next(result.map { _ in })
                }
                fail(error, javaText: error.javaText(message: "Group \(name) not found."))
            }
        }
    }

    func delete(_ names: [String]) {
        var deleted: [String] = []
        var failures = ""
        var isComplete = true
        let finish = orFail { (_: Void) in
            let list = deleted.map { "'\($0)'" }.joined(separator: ", ")
            if failures.isEmpty {
                session.write("Deletion of requested consumer groups (\(list)) was successful.\n")
            } else {
                writeError("Deletion of some consumer groups failed:")
                session.write(failures)
                if !deleted.isEmpty { session.write("\nThese consumer groups were deleted successfully: \(list)\n") }
            }
            session.finish(isComplete ? .success : .failure)
        }
        session.client.changeEach(names, completion: finish) { name, next in
            session.admin.groups.delete(name) { result in
                switch result {
                case .success: deleted.append(name)
                case .failure(let error) where error.isOfConnection: return next(result)
                case .failure(let error):
                    failures += "* Group '\(name)' could not be deleted due to: \(error.javaText)\n"
                    if !error.isOfMissingThing { isComplete = false }
                }
                next(.success(()))
            }
        }
    }

    /// A topic that is missing or forbidden gets a row with its error, and does not hold up the others.
    func deleteOffsets(of group: String, in topics: [PartitionSelection]) {
        let wholeTopics = Set(topics.filter { $0.partitions == nil }.map(\.topic)).sorted()
        let found = orFail { (cluster: ClusterMetadata) in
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
            session.admin.groups.deleteOffsets(of: group, in: partitions) { result in
                if case .failure(let error) = result, error.isOfConnection { return session.fail(error) }
                reportDeletion(of: partitions, in: group, skipped: skipped, result: result)
            }
        }
        session.client.describeCluster(topics: wholeTopics, completion: found)
    }

    /// Returns a completion that continues with `body`, or else ends the tool.
    func orFail<Value>(_ body: @escaping (Value) -> Void) -> AdminCompletion<Value> {
        { result in
            switch result {
            case .success(let value): body(value)
            case .failure(let error): fail(error, javaText: error.javaText)
            }
        }
    }

    private func fail(_ error: ClientError, javaText: String) {
        guard !session.hasFinished else { return }
        writeError("Executing consumer group command failed due to \(javaText)")
        session.report(error)
        session.finish(.failure)
    }

    func writeError(_ text: String) { session.write("\nError: \(text)\n") }

    private func describe(_ name: String, view: View, isVerbose: Bool, completion: @escaping AdminCompletion<Table>) {
        guard view != .offsets else {
            return session.admin.groups.report(on: name) { result in
                completion(
                    result.flatMap { report in
                        // The table does not say whether the group is stuck, so only a missing end makes it partial.
                        let problems = report.unknownEnds.isEmpty ? [] : report.problems
                        let text = GroupTables.offsets(report, isVerbose: isVerbose)
                        return checked(text, of: report.description, problems: problems)
                    })
            }
        }
        session.admin.groups.describe(name) { result in
            completion(
                result.flatMap { group in
                    if view == .members {
                        return checked(GroupTables.members(of: group, isVerbose: isVerbose), of: group)
                    }
                    let coordinator = session.client.metadata.brokers[group.coordinator]?.endpoint
                    return checked(
                        GroupTables.state(of: group, coordinator: coordinator, isVerbose: isVerbose), of: group)
                })
        }
    }

    /// Returns the table if the group is one of consumers, and notes on standard error if it is not stable.
    private func checked(_ text: String, of group: GroupDescription, problems: [String] = []) -> Result<
        Table, ClientError
    > {
        guard group.kind == .classic || group.kind == .consumer else {
            return .failure(ClientError(.groupIdNotFound, doing: "describing group \(group.name)"))
        }
        let name = group.name.onOneLine
        switch group.state {
        case "Stable": break
        case "Empty": session.terminal.writeError("\nConsumer group '\(name)' has no active members.\n")
        default: session.terminal.writeError("\nWarning: Consumer group '\(name)' is rebalancing.\n")
        }
        return .success(Table(text: text, problems: problems))
    }

    private func reportDeletion(
        of partitions: [TopicPartition], in group: String, skipped: [OffsetDeletionRow],
        result: Result<PartitionOutcomes, ClientError>
    ) {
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
        session.finish(errors.allSatisfy(\.isOfMissingThing) ? .success : .failure)
    }
}

extension ClientError {
    fileprivate var isOfMissingThing: Bool {
        code == .broker(.groupIdNotFound) || code == .broker(.unknownTopicOrPartition)
    }
}
