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
        var request = CreateAclsRequest()
        request.creations = rules.map { .init($0) }
        client.change(request, subject: "the ACLs", doing: "adding ACLs") { response in
            let failed = response.results.first { $0.errorCode != .none }
            return ChangeResult(failed?.errorCode ?? .none, failed?.errorMessage)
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

    /// Removes rules, and gives those of them that existed.
    public func delete(_ rules: [AclBinding], completion: @escaping (Result<[AclBinding], ClientError>) -> Void) {
        delete(matching: rules.map { .init(exactly: $0) }) { result in
            completion(result.map { counts in zip(rules, counts).filter { $1 > 0 }.map(\.0) })
        }
    }

    /// Removes the rules that filters select, and gives their number for each filter.
    package func delete(
        matching filters: [DeleteAclsRequest.DeleteAclsFilter], completion: @escaping AdminCompletion<[Int]>
    ) {
        var request = DeleteAclsRequest()
        request.filters = filters
        var counts: [Int] = []
        client.change(request, subject: "the ACLs", doing: "removing ACLs") { response in
            counts = response.filterResults.map(\.matchingAcls.count)
            let failed = response.filterResults.first { $0.errorCode != .none }
            return ChangeResult(failed?.errorCode ?? .none, failed?.errorMessage)
        } completion: {
            completion($0.map { counts })
        }
    }
}
