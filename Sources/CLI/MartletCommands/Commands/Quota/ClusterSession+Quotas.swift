import MartletAdminCore
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText
import MartletTextFormats

extension ClusterSession {
    /// Changes the quotas of an entity under each spelling that the brokers have of it, or fails the command.
    ///
    /// - Parameter completion: gets what was stored before.
    func alterQuotas(
        of entity: QuotaEntity, _ changes: [(key: String, value: Double?)],
        completion: @escaping ([DescribedQuotas]) -> Void
    ) {
        call({ admin.quotas.find(entity, completion: $0) }) { [self] found in
            let stored = found.filter { $0.entity.count == entity.count }
            let spellings = stored.isEmpty ? [entity] : stored.map(\.entity)
            let altered = orFail { (_: Void) in completion(stored) }
            client.changeEach(spellings, completion: altered) { spelling, next in
                self.admin.quotas.alter(of: spelling, changes, completion: next)
            }
        }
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
