import MartletAdminCore
import MartletAuthorization
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// Reads and changes ACLs.
public struct AclAdmin {
    package let client: Client

    /// Describes the rules for one type of resource; with nil, for all types that Kafka has.
    ///
    /// - Parameter observer: a broker of Martlet that is asked instead for the rules that would allow what it has observed.
    public func describe(
        of type: ResourceType? = nil, suggestedBy observer: Int32? = nil,
        completion: @escaping (Result<[AclBinding], ClientError>) -> Void
    ) {
        var request = DescribeAclsRequest(allOf: type)
        request.suggested = observer != nil
        describe(request, at: observer.map(Destination.node) ?? .controller) { completion($0.map(\.rules)) }
    }

    package func describe(
        _ request: DescribeAclsRequest, at destination: Destination,
        completion: @escaping (Result<DescribeAclsResponse, ClientError>) -> Void
    ) {
        var received = DescribeAclsResponse()
        client.change(request, to: destination, subject: "the ACLs", doing: "reading the ACLs") { response in
            received = response
            return ChangeResult(response.errorCode, response.errorMessage)
        } completion: {
            completion($0.map { received })
        }
    }

    /// Adds up to 10,000 rules. After a failure the others may have been added.
    public func create(_ rules: [AclBinding], completion: @escaping (Result<Void, ClientError>) -> Void) {
        create(rules, owner: nil, completion: completion)
    }

    /// - Parameters:
    ///   - owner: the file of declarations that has these rules. Apache Kafka ignores it.
    ///   - formerOwners: the files that no longer have them.
    package func create(
        _ rules: [AclBinding], owner: String?, formerOwners: [String] = [], completion: @escaping AdminCompletion<Void>
    ) {
        var request = CreateAclsRequest()
        request.owner = owner ?? ""
        request.formerOwners = formerOwners
        request.creations = rules.map { .init($0) }
        client.change(request, subject: "the ACLs", doing: "adding ACLs") { response in
            let rows = response.results.map { ChangeResult($0.errorCode, $0.errorMessage) }
            return ChangeResult(combining: rows, expectedCount: rules.count)
        } completion: {
            completion($0)
        }
    }

    /// Adds any number of rules, in several requests.
    ///
    /// - Parameter report: gets the rules of each request that has succeeded.
    package func create(
        _ rules: [AclBinding], report: @escaping ([AclBinding]) -> Void, completion: @escaping AdminCompletion<Void>
    ) {
        client.changeEach(rules.chunks(ofCount: 1_000), completion: completion) { part, next in
            create(part) { next($0.map { report(part) }) }
        }
    }

    /// Removes the rules that a person has named, however the stored ones spell their hosts.
    ///
    /// - Parameter completion: gets the rules that were removed, as they were stored.
    package func revoke(_ named: [AclBinding], completion: @escaping AdminCompletion<[RevokedRule]>) {
        let found = orFail(completion) { (candidates: [RevokedRule]) in
            let mirrored = Set(candidates.filter(\.wasMirrored).map(\.rule))
            delete(Set(candidates.map(\.rule)).sorted()) { result in
                completion(
                    result.map { rules in rules.map { RevokedRule(rule: $0, wasMirrored: mirrored.contains($0)) } })
            }
        }
        client.collect(named[...], each: findSpellings, completion: found)
    }

    private func findSpellings(of named: AclBinding, completion: @escaping AdminCompletion<[RevokedRule]>) {
        var request = DescribeAclsRequest(exactly: named)
        request.hostFilter = nil
        request.asksForOrigins = true
        let described = orFail(completion) { (response: DescribeAclsResponse) in
            let stored = response.rulesWithOrigins.map { RevokedRule(rule: $0.rule, wasMirrored: !$0.origins.isEmpty) }
            let spellings = stored.filter { $0.rule.canonical == named.canonical }
            guard !named.deniesNoHost else { return completion(.success(spellings)) }
            // The broker may not describe a rule yet that was added a moment ago.
            let recent = RevokedRule(rule: named.portable, wasMirrored: false)
            completion(.success(spellings + [recent]))
        }
        describe(request, at: .controller, completion: described)
    }

    /// Removes exactly these rules, and gives those of them that existed.
    public func delete(_ rules: [AclBinding], completion: @escaping (Result<[AclBinding], ClientError>) -> Void) {
        delete(matching: rules.map { .init(exactly: $0) }) { result in
            completion(result.map { counts in zip(rules, counts).filter { $1 > 0 }.map(\.0) })
        }
    }

    /// Removes a rule, unless a file of declarations other than these has it.
    package func release(_ rule: AclBinding, from owners: [String], completion: @escaping AdminCompletion<Void>) {
        delete(matching: [.init(exactly: rule)], formerOwners: owners) { completion($0.map { _ in }) }
    }

    /// Removes the rules that filters select, and gives their number for each filter.
    ///
    /// - Parameter formerOwners: the files of declarations that give the rules up. With them, a rule that another file has stays.
    package func delete(
        matching filters: [DeleteAclsRequest.DeleteAclsFilter], formerOwners: [String] = [],
        completion: @escaping AdminCompletion<[Int]>
    ) {
        var request = DeleteAclsRequest()
        request.filters = filters
        request.formerOwners = formerOwners
        var counts: [Int] = []
        client.change(request, subject: "the ACLs", doing: "removing ACLs") { response in
            counts = response.filterResults.map(\.matchingAcls.count)
            return response.changeResult(filterCount: filters.count)
        } completion: {
            completion($0.map { counts })
        }
    }
}

extension DeleteAclsResponse {
    /// A filter can succeed although the removal of one of its rules has failed. That is an error too.
    package func changeResult(filterCount: Int) -> ChangeResult? {
        let matches = filterResults.flatMap(\.matchingAcls)
        if let failed = matches.first(where: { $0.errorCode != .none }) {
            return ChangeResult(failed.errorCode, failed.errorMessage)
        }
        let rows = filterResults.map { ChangeResult($0.errorCode, $0.errorMessage) }
        return ChangeResult(combining: rows, expectedCount: filterCount)
    }
}

/// A rule that `AclAdmin.revoke` has removed.
package struct RevokedRule {
    package let rule: AclBinding
    /// Whether a mirror had brought it, and so may bring it again.
    package let wasMirrored: Bool
}
