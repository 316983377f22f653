import MartletAdminCore
import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletKafkaClientCore
import MartletMetadata
import MartletRegistryService
import MartletRuntime
import MartletSchemaClient
import MartletSchemaRegistry
import MartletTextFormats

/// A topic in a list, with its retention and its schema. Only the topics that are shown get them.
struct TopicRow {
    fileprivate static let settingNames = ["cleanup.policy", "retention.ms", "retention.bytes"]

    let summary: TopicSummary
    /// Empty if the user may not describe the topic's settings.
    let settings: [DescribedSetting]
    /// The newest schema of the subject `TOPIC-value`; nil if there is none that the user may read.
    let schema: RegisteredSchema?
}

extension TopicRow: JSONRepresentable {
    var json: JSON {
        let value = { (name: String) -> String? in settings.first { $0.name == name }?.value }
        let details = JSON(members: [
            "cleanupPolicy": .nullable(value("cleanup.policy")),
            "retentionMs": .nullable(value("retention.ms").flatMap { Int64($0) }),
            "retentionBytes": .nullable(value("retention.bytes").flatMap { Int64($0) }),
            "schema": schema.map(SchemaEndpoints.summary) ?? .null,
        ])
        return summary.json.merging(details)
    }
}

extension APICall {
    /// Adds the settings and the schemas to topics.
    func makeRows(of topics: [TopicSummary], completion: @escaping ([TopicRow]) -> Void) {
        let permitted = topics.map(\.name).filter { caller.may(.describeConfigs, on: .topic($0)) }
        describeSettings(of: permitted) { [self] settings in
            withSchemas { registry in
                // The list has only subjects that the user may read, so the audit log gets no refusals.
                let subjects = Set((try? registry.subjects()) ?? [])
                let rows = topics.map { topic in
                    let subject = "\(topic.name)-value"
                    let schema = subjects.contains(subject) ? try? registry.schema(subject, "latest") : nil
                    return TopicRow(summary: topic, settings: settings[topic.name] ?? [], schema: schema)
                }
                completion(rows)
            }
        }
    }

    private func describeSettings(of topics: [String], completion: @escaping ([String: [DescribedSetting]]) -> Void) {
        guard !topics.isEmpty else { return completion([:]) }
        admin.settings.describe(of: topics.map(SettingsOwner.topic), names: TopicRow.settingNames) { results in
            var settings: [String: [DescribedSetting]] = [:]
            for (topic, result) in zip(topics, results) { settings[topic] = try? result.get() }
            completion(settings)
        }
    }

    /// Gets the schemas from shard 0, for an endpoint that needs them only for some requests.
    private func withSchemas(_ body: @escaping (RegistryClient) -> Void) {
        let received = worker.loop.expect { [self] (caller: Caller) in
            worker.charging(caller.login.principal) { body(caller.schemas) }
        }
        worker.manager { [caller] in $0.addSchemas(to: caller, completion: received) }
    }
}
