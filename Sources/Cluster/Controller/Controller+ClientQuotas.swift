import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletNetworking

extension Controller {
    /// The quotas of users and clients, and those of addresses.
    private static let clientKeys: Set = [
        "producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate",
    ]
    private static let addressKeys: Set = ["connection_creation_rate"]

    /// Sets and removes quotas. Each entity succeeds or fails on its own. An entity that is named twice fails, and gets one response.
    public func alterClientQuotas(
        _ request: AlterClientQuotasRequest
    ) -> ControllerResult<AlterClientQuotasResponse> {
        var result = ControllerResult(reply: AlterClientQuotasResponse())
        let entries = request.entries.map { (entry: $0, entity: try? self.entity($0.entity)) }
        let counts = Dictionary(entries.compactMap(\.entity).map { ($0, 1) }, uniquingKeysWith: +)
        let formerOwners = Set(request.formerOwners)
        var handled: Set<ClientQuotaEntity> = []
        for (entry, entity) in entries {
            if let entity, !handled.insert(entity).inserted { continue }
            var row = AlterClientQuotasResponse.EntryData()
            row.errorMessage = nil
            row.entity = entry.entity.map { part in
                var shown = AlterClientQuotasResponse.EntityData()
                shown.entityType = part.entityType
                shown.entityName = part.entityName
                return shown
            }
            do throws(ControllerError) {
                if let entity, counts[entity] != 1 {
                    throw ControllerError(.invalidRequest, "The request names this entity more than once")
                }
                if let refusal = ControllerError(invalidOwner: request.owner) { throw refusal }
                result.records += try quotas(of: entry, owner: request.owner, formerOwners: formerOwners)
            } catch {
                row.errorCode = error.code
                row.errorMessage = error.message
            }
            result.reply.entries.append(row)
        }
        if request.validateOnly { result.records = [] }
        return result
    }

    private func quotas(
        of entry: AlterClientQuotasRequest.EntryData, owner: String, formerOwners: Set<String>
    ) throws(ControllerError) -> [MetadataRecord] {
        let entity = try entity(entry.entity)
        let present = image.quotas(of: entity)
        var records: [MetadataRecord] = []
        var named: Set<String> = []
        for operation in entry.ops {
            guard named.insert(operation.key).inserted else {
                throw ControllerError(.invalidRequest, "Duplicate quota key \(operation.key)")
            }
            let value = operation.remove ? nil : operation.value
            try check(operation.key, value, of: entity)
            let rule = MirroredRule.quota(entity, key: operation.key)
            if value == nil, outlasts(rule, owners: formerOwners) {
                records += release(rule, from: formerOwners)
                continue
            }
            records += adopt(rule)
            if value != nil { records += assign(rule, toOwner: owner, replacing: formerOwners) }
            guard present[operation.key] != value else { continue }
            records.append(
                .clientQuota(ClientQuotaRecord(entity: entity, key: operation.key, value: value)))
        }
        return records
    }

    /// Refuses a quota of another cluster that no request could set here.
    package func checkMirroredQuota(_ key: String, _ value: Double, of mirrored: ClientQuotaEntity)
        throws(ControllerError)
    {
        let parts = mirrored.parts.map { part in
            AlterClientQuotasRequest.EntityData(entityType: part.kind.name, entityName: part.name?.text)
        }
        try check(key, value, of: entity(parts))
    }

    /// - Parameter value: nil for a removal.
    private func check(_ key: String, _ value: Double?, of entity: ClientQuotaEntity) throws(ControllerError) {
        let keys = entity[.address] == nil ? Controller.clientKeys : Controller.addressKeys
        guard keys.contains(key) else { throw ControllerError(.invalidRequest, "Invalid configuration key \(key)") }
        if let value { try check(value, of: key) }
    }

    private func check(_ value: Double, of key: String) throws(ControllerError) {
        guard value > 0 else { throw ControllerError(.invalidRequest, "Quota \(key) must be greater than 0") }
        let isWhole = key != "request_percentage" && key != "controller_mutation_rate"
        guard value.isFinite, !isWhole || (value == value.rounded() && value <= Double(Int64.max)) else {
            throw ControllerError(.invalidRequest, "\(key) cannot be \(value)")
        }
    }

    private func entity(
        _ parts: [AlterClientQuotasRequest.EntityData]
    ) throws(ControllerError) -> ClientQuotaEntity {
        if parts.isEmpty { throw ControllerError(.invalidRequest, "Invalid empty client quota entity") }
        var read: [ClientQuotaEntity.Part] = []
        for part in parts {
            guard let kind = ClientQuotaEntity.Kind(name: part.entityType) else {
                throw ControllerError(
                    .invalidRequest, "Unhandled client quota entity type: \(part.entityType)")
            }
            guard !read.contains(where: { $0.kind == kind }) else {
                throw ControllerError(
                    .invalidRequest, "Invalid client quota entity, contains duplicate entity type: \(part.entityType)")
            }
            if part.entityName == "" {
                throw ControllerError(.invalidRequest, "Empty \(part.entityType) not supported")
            }
            if kind == .address, let name = part.entityName, !isAddress(name) {
                throw ControllerError(.invalidRequest, "\(name) is not a valid IP or resolvable host.")
            }
            read.append(ClientQuotaEntity.Part(kind: kind, name: part.entityName.map { Name($0) }))
        }
        guard read.count == 1 || !read.contains(where: { $0.kind == .address }) else {
            throw ControllerError(
                .invalidRequest,
                "Invalid quota entity combination, ip entity should not be combined with user or clientId.")
        }
        return ClientQuotaEntity(read)
    }

    /// Whether the text is a numeric IP address. Kafka also resolves host names, but then a decision would wait for the
    /// network.
    ///
    /// Earlier versions have stored texts such as `1:2`. Those pass, so that their quotas can be removed.
    private func isAddress(_ text: String) -> Bool {
        let entity = ClientQuotaEntity([ClientQuotaEntity.Part(kind: .address, name: Name(text))])
        return SocketAddress(text, port: 0) != nil || !image.quotas(of: entity).isEmpty
    }
}
