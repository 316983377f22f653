import Admin
import ArgumentParsing
import Bytes
import KafkaClientCore
import KafkaProtocol
import Runtime
import TextFormats

extension ClusterSession {
    /// Finds the open transactions of the chosen partitions, and which of them hang. An error ends the command.
    func survey(_ scope: PartitionOptions, completion: @escaping (TransactionSurvey) -> Void) {
        partitions(in: scope) { [self] partitions in
            let found = orFail { [self] (open: OpenTransactions) in
                askCoordinators(TransactionSurvey(open)) { self.confirm($0, completion: completion) }
            }
            client.admin.transactions.openTransactions(in: partitions, completion: found)
        }
    }

    /// Prints rows of a survey, and how to abort those that hang.
    func show(_ rows: [TransactionSurvey.Row], json: Bool) {
        let now = eventLoop.wallClockMs
        var text = ""
        if json {
            for row in rows { text += "\(row.json(now: now))\n" }
        } else if !rows.isEmpty {
            var table = TextTable(TransactionSurvey.Row.headings)
            for row in rows { table.append(row.cells(now: now)) }
            text = table.text
            let commands = rows.filter(\.isHanging).map { "  \(hint($0.abortCommand))\n" }
            if !commands.isEmpty { text += "\nTo abort what hangs:\n\(commands.joined())" }
        }
        write(text)
    }

    private func partitions(in scope: PartitionOptions, completion: @escaping (Set<TopicPartition>) -> Void) {
        let found = orFail { (cluster: ClusterMetadata) in
            if let (topic, error) = cluster.topicErrors.first {
                return self.fail(ClientError(error.rawValue, doing: "finding topic \(topic)"))
            }
            let all = cluster.topics.values.flatMap { topic in
                topic.partitions.map { TopicPartition(topic: topic.name, partition: $0.index) }
            }
            guard let index = scope.partition else { return completion(Set(all)) }
            guard let chosen = all.first(where: { $0.partition == index }) else {
                return self.fail(
                    ClientError(ErrorCode.unknownTopicOrPartition.rawValue, doing: "finding partition \(index)"))
            }
            completion([chosen])
        }
        client.describeCluster(topics: scope.topic.map { [$0] }, completion: found)
    }

    private func askCoordinators(_ survey: TransactionSurvey, completion: @escaping (TransactionSurvey) -> Void) {
        let producers = Set(survey.hanging.map(\.open.producerId))
        guard !producers.isEmpty else { return completion(survey) }
        let answered = orFail { (transactions: [TransactionDescription]) in
            var survey = survey
            survey.coordinatorsAnswered(transactions)
            completion(survey)
        }
        client.admin.transactions.describeAll(.producers(producers), completion: answered)
    }

    private func confirm(_ survey: TransactionSurvey, completion: @escaping (TransactionSurvey) -> Void) {
        guard !survey.hanging.isEmpty else { return completion(survey) }
        // A broker that has just been made a coordinator lists nothing until it has heard of that.
        eventLoop.schedule(after: .seconds(1)) { [self] in
            askCoordinators(survey) { [self] survey in
                let answered = orFail { (open: OpenTransactions) in
                    var survey = survey
                    survey.leadersAnsweredAgain(open)
                    completion(survey)
                }
                client.admin.transactions.openTransactions(
                    in: Set(survey.hanging.map(\.open.partition)), completion: answered)
            }
        }
    }
}
