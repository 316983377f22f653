import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletNetworking
import MartletTextFormats

/// A part of what a quota holds for. A user and a client id may stand together; an address stands alone.
public enum QuotaEntityKind: String, Sendable, CaseIterable {
    case user
    case clientId = "client-id"
    case ip
}

/// Whom a quota holds for: names by kind, with nil for all that have no quota by their own name.
public typealias QuotaEntity = [QuotaEntityKind: String?]

/// What is set for one entity.
public struct DescribedQuotas: Sendable, Equatable {
    public let entity: QuotaEntity
    /// By Kafka's keys: `producer_byte_rate`.
    public let values: [String: Double]
    /// By key: the clusters that a mirrored quota has come through, if they were requested.
    package var origins: [String: String] = [:]
    /// By key: the files of declarations that have set a quota. They come with the origins.
    package var owners: [String: [String]] = [:]
}

/// Reads and changes the quotas of clients.
public struct QuotaAdmin {
    package let client: Client

    /// Describes the quotas of all entities that have the parts of `entity`, and perhaps others; of all, when it has none.
    public func describe(
        of entity: QuotaEntity, includesOrigins: Bool = false,
        completion: @escaping (Result<[DescribedQuotas], ClientError>) -> Void
    ) {
        var request = DescribeClientQuotasRequest()
        request.asksForOrigins = includesOrigins
        request.components = entity.map { kind, name in
            var component = DescribeClientQuotasRequest.ComponentData()
            component.entityType = kind.rawValue
            component.matchType = name == nil ? QuotaMatch.default : QuotaMatch.exact
            component.match = name
            return component
        }
        client.send(request, refusal: { $0.errorCode.retriedByAdministration }) { result in
            completion(
                result.flatMap { response -> Result<[DescribedQuotas], ClientError> in
                    guard response.errorCode == .none else {
                        return .failure(
                            ClientError(response.errorCode, response.errorMessage, doing: "describing quotas"))
                    }
                    return .success((response.entries ?? []).map(DescribedQuotas.init))
                })
        }
    }

    /// Like `describe`, with origins. It finds an address in each spelling, which the brokers store as entities of their own.
    package func find(_ entity: QuotaEntity, completion: @escaping AdminCompletion<[DescribedQuotas]>) {
        guard let address = entity.canonicalAddress else {
            return describe(of: entity, includesOrigins: true, completion: completion)
        }
        describe(of: [:], includesOrigins: true) { result in
            completion(result.map { all in all.filter { $0.entity.canonicalAddress == address } })
        }
    }

    /// Changes quotas of one entity; a value of nil takes the quota away.
    ///
    /// - Parameter validateOnly: only finds out whether the change would be made.
    public func alter(
        of entity: QuotaEntity, _ changes: [(key: String, value: Double?)], validateOnly: Bool = false,
        completion: @escaping (Result<Void, ClientError>) -> Void
    ) {
        alter(of: entity, changes, owner: nil, validateOnly: validateOnly, completion: completion)
    }

    /// - Parameters:
    ///   - owner: the file of declarations that has these quotas. Apache Kafka ignores it.
    ///   - formerOwners: the files that no longer have them. With them, a removal leaves a quota that another file has.
    package func alter(
        of entity: QuotaEntity, _ changes: [(key: String, value: Double?)], owner: String?,
        formerOwners: [String] = [], validateOnly: Bool, completion: @escaping AdminCompletion<Void>
    ) {
        var entry = AlterClientQuotasRequest.EntryData()
        entry.entity = entity.map { kind, name in
            var part = AlterClientQuotasRequest.EntityData()
            part.entityType = kind.rawValue
            part.entityName = name
            return part
        }
        entry.ops = changes.map { change in
            var operation = AlterClientQuotasRequest.OpData()
            operation.key = change.key
            operation.value = change.value ?? 0
            operation.remove = change.value == nil
            return operation
        }
        var request = AlterClientQuotasRequest()
        request.entries = [entry]
        request.validateOnly = validateOnly
        request.owner = owner ?? ""
        request.formerOwners = formerOwners
        client.change(
            request, subject: "the quotas", doing: "changing quotas",
            outcome: { $0.entries.first.map { ChangeResult($0.errorCode, $0.errorMessage) } }, completion: completion)
    }
}

/// How DescribeClientQuotas compares names.
private enum QuotaMatch {
    static let exact: Int8 = 0
    static let `default`: Int8 = 1
}

extension DescribedQuotas {
    /// Parts of a kind that this client does not know are left out.
    fileprivate init(_ entry: DescribeClientQuotasResponse.EntryData) {
        var entity: QuotaEntity = [:]
        for part in entry.entity {
            if let kind = QuotaEntityKind(rawValue: part.entityType) {
                entity.updateValue(part.entityName, forKey: kind)
            }
        }
        self.entity = entity
        values = Dictionary(entry.values.map { ($0.key, $0.value) }, uniquingKeysWith: { first, _ in first })
        for row in entry.values where !row.owners.isEmpty { owners[row.key] = row.owners }
        for row in entry.values where !row.origins.isEmpty { origins[row.key] = row.origins }
    }
}

extension QuotaEntity {
    fileprivate var canonicalAddress: String? {
        guard case let address?? = self[.ip] else { return nil }
        return canonicalHost(address)
    }

    package var json: JSON {
        .object(
            QuotaEntityKind.allCases.compactMap { kind in self[kind].map { JSON.Member(kind.rawValue, .nullable($0)) } }
        )
    }
}

extension DescribedQuotas: JSONRepresentable {
    package var json: JSON {
        let quotas = values.sorted { $0.key < $1.key }.map { key, value in
            JSON.Member(key, value.isFinite ? .number(value.quotaText) : .null)
        }
        return JSON(members: [
            "entity": entity.json, "quotas": .object(quotas),
        ])
    }
}

extension Double {
    /// The number as text, without a point if it is whole.
    package var quotaText: String { Int64(exactly: self).map { "\($0)" } ?? "\(self)" }
}
