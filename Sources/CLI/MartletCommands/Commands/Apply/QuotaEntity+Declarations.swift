import MartletAdminCore
import MartletBytes
import MartletMetadata

// The client and the metadata each have a type for the entity of a quota. Both use Kafka's names for its parts.

extension ClientQuotaEntity {
    init(_ entity: QuotaEntity) {
        let parts = entity.compactMap { kind, name in
            Kind(name: kind.rawValue).map { Part(kind: $0, name: name.map { Name($0) }) }
        }
        self.init(parts)
    }

    var ofClient: QuotaEntity {
        var entity: QuotaEntity = [:]
        for part in parts {
            guard let kind = QuotaEntityKind(rawValue: part.kind.name) else { continue }
            entity.updateValue(part.name?.text, forKey: kind)
        }
        return entity
    }
}
