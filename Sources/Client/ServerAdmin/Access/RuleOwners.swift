import MartletAdminCore
import MartletAuthorization
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletMetadata

extension AclAdmin {
    /// The files of declarations that have set ACLs. It works only with brokers of Martlet, since it asks for those of subjects too.
    package func owners(completion: @escaping AdminCompletion<[MirroredRule: [String]]>) {
        let found = orFail(completion) { (ofKafkasTypes: [MirroredRule: [String]]) in
            owners(of: .subject) { result in
                completion(result.map { ofSubjects in ofKafkasTypes.merging(ofSubjects) { first, _ in first } })
            }
        }
        owners(of: nil, completion: found)
    }

    private func owners(of type: ResourceType?, completion: @escaping AdminCompletion<[MirroredRule: [String]]>) {
        var request = DescribeAclsRequest(allOf: type)
        request.asksForOrigins = true
        describe(request, at: .controller) { completion($0.map(\.owners)) }
    }
}

extension QuotaAdmin {
    /// The files of declarations that have set limits.
    package func owners(completion: @escaping AdminCompletion<[MirroredRule: [String]]>) {
        let described = orFail(completion) { (all: [DescribedQuotas]) in
            var owners: [MirroredRule: [String]] = [:]
            for quotas in all {
                for (key, files) in quotas.owners { owners[.quota(ClientQuotaEntity(quotas.entity), key: key)] = files }
            }
            completion(.success(owners))
        }
        describe(of: [:], includesOrigins: true, completion: described)
    }
}

extension ClientQuotaEntity {
    init(_ entity: QuotaEntity) {
        let parts = entity.compactMap { kind, name in
            Kind(name: kind.rawValue).map { Part(kind: $0, name: name.map { Name($0) }) }
        }
        self.init(parts)
    }
}
