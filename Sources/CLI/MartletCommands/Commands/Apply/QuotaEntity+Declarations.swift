import MartletAdminCore
import MartletBytes
import MartletMetadata

// The client and the metadata each have a type for the entity of a quota. Both use Kafka's names for its parts.

extension ClientQuotaEntity {
    var ofClient: QuotaEntity {
        var entity: QuotaEntity = [:]
        for part in parts {
            guard let kind = QuotaEntityKind(rawValue: part.kind.name) else { continue }
            entity.updateValue(part.name?.text, forKey: kind)
        }
        return entity
    }
}
