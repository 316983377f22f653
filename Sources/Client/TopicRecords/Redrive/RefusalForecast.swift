import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletRecords

/// Which records their topics would refuse, for a dry run. It knows the user's permission to write and, if the user may read a
/// topic's settings, its size limits and its need for keys. It does not know schemas.
struct RefusalForecast {
    private var forbiddenTopics: Set<String> = []
    private var settings: [String: [DescribedSetting]] = [:]

    static func load(for topics: [String], client: Client, completion: @escaping AdminCompletion<RefusalForecast>) {
        guard !topics.isEmpty else { return completion(.success(RefusalForecast())) }
        let described = orFail(completion) { (forbidden: Set<String>) in
            var forecast = RefusalForecast()
            forecast.forbiddenTopics = forbidden
            client.admin.settings.describe(of: topics.map(SettingsOwner.topic)) { results in
                for (topic, result) in zip(topics, results) { forecast.settings[topic] = try? result.get() }
                completion(.success(forecast))
            }
        }
        client.admin.topics.findUnwritable(among: topics, completion: described)
    }

    /// Finds out whether the user may lock a group and commit its offsets.
    static func mayCommit(to group: String, client: Client, completion: @escaping AdminCompletion<Bool>) {
        var request = DescribeGroupsRequest()
        request.groups = [group]
        request.includeAuthorizedOperations = true
        let described = orFail(completion) { (response: DescribeGroupsResponse) in
            let mayRead = response.groups.allSatisfy { AuthorizedOperations($0.authorizedOperations).allows(.read) }
            completion(.success(mayRead))
        }
        // Version 6 has only an error for a group that does not exist yet.
        client.sendToCoordinator(
            of: .group(group), request, versions: 3...5,
            refusal: { $0.groups.first?.errorCode ?? .none }, completion: described)
    }

    func refusal(of record: ProducerRecord) -> ClientError? {
        func setting(_ name: String) -> String { settings[record.topic]?.first { $0.name == name }?.value ?? "" }
        let action = "writing to \(record.topic)"
        if forbiddenTopics.contains(record.topic) {
            return ClientError(.topicAuthorizationFailed, doing: action)
        }
        if record.key == nil, setting("cleanup.policy").contains("compact") {
            return ClientError(.invalidRecord, "a compacted topic needs a key", doing: action)
        }
        let limit = min(Int(setting("max.message.bytes")) ?? .max, Int(setting("segment.bytes")) ?? .max)
        var options = BatchBuilder.Options()
        options.compression = RecordSearch.replayCompression
        var batch = BatchBuilder(options)
        _ = batch.append(timestamp: 0, key: record.key, value: record.value, headers: record.headers)
        // No codec doubles the size of a batch, so most need not be compressed.
        guard batch.size > limit / 2 else { return nil }
        let size = batch.finish().count
        return size > limit ? ClientError(.messageTooLarge, doing: action) : nil
    }
}
