import MartletAdminCore
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText
import MartletTextFormats

extension ClusterSession {
    /// Changes the quotas of an entity under each spelling that the brokers have of it.
    ///
    /// - Returns: what was stored before.
    @discardableResult
    func alterQuotas(of entity: QuotaEntity, _ changes: [(key: String, value: Double?)]) throws -> [DescribedQuotas] {
        let found = try call { admin.quotas.find(entity, completion: $0) }
        let stored = found.filter { $0.entity.count == entity.count }
        for spelling in stored.isEmpty ? [entity] : stored.map(\.entity) {
            try call { admin.quotas.alter(of: spelling, changes, completion: $0) }
        }
        return stored
    }

    /// Prints that a quota was set or, for nil, removed.
    func report(quota key: String, value: Double?, of entity: QuotaEntity, _ output: OutputOptions) {
        let what = value.map { "set \(key)=\($0.quotaText)" } ?? "unset \(key)"
        let number = value.map { JSON.number($0.quotaText) } ?? .null
        write(
            output.choose(
                "\(what) for \(entity.text.onOneLine)\n", result: value == nil ? "unset" : "set",
                ["entity": entity.json, "name": .string(key), "value": number]))
    }
}
