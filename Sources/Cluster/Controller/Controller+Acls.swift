import MartletAuthorization
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

extension Controller {
    /// The most rules that one request may create or delete.
    public static let maximumAclsPerRequest = 10_000

    /// Adds rules. Each succeeds or fails on its own; one that exists already succeeds, and is not mirrored any more.
    public func createAcls(_ request: CreateAclsRequest) -> ControllerResult<CreateAclsResponse> {
        var result = ControllerResult(reply: CreateAclsResponse())
        var added = Set<AclBinding>()
        var present = Set<AclBinding>()
        result.reply.results = request.creations.map { creation in
            if let refusal = ControllerError(invalidOwner: request.owner) { return .init(refusal) }
            do throws(InvalidAcl) {
                let rule = try AclBinding(creation)
                if rule.isForSubnet, let refusal = refusal(ofSubnetRule: rule) { return .init(refusal) }
                if image.acls.contains(rule) { present.insert(rule) } else { added.insert(rule) }
                return .init(nil)
            } catch {
                return .init(ControllerError(.invalidRequest, error.message))
            }
        }
        guard added.count <= Controller.maximumAclsPerRequest else {
            result.reply.results = request.creations.map { _ in .init(.tooManyAcls(.policyViolation)) }
            return result
        }
        result.records = added.sorted().map { .acl(AclRecord($0)) }
        let formerOwners = Set(request.formerOwners)
        result.records += added.union(present).sorted().flatMap { rule in
            adopt(.acl(rule)) + assign(.acl(rule), toOwner: request.owner, replacing: formerOwners)
        }
        return result
    }

    /// As in Kafka, a rule for a subnet needs a level of `metadata.version` (KIP-1276).
    private func refusal(ofSubnetRule rule: AclBinding) -> ControllerError? {
        guard rule.hasMatchableHost else {
            return ControllerError(.invalidRequest, "A subnet has the form ADDRESS/LENGTH, as in 10.0.0.0/8.")
        }
        let level = image.features[FinalizedFeatures.metadataVersion] ?? 0
        if level >= ClusterImage.metadataVersionForSubnets { return nil }
        return ControllerError(
            .unsupportedVersion,
            "A rule for a subnet needs metadata.version 4.4. Run 'martlet cluster set-features "
                + "metadata.version=\(FinalizedFeatures.newestMetadataVersion)' first.")
    }

    /// Removes the rules that each filter selects.
    ///
    /// The thread that decides also keeps the broker's lease. So the filters of a request may together look at only a few
    /// times as many rules as there are. Only a request with many broad filters reaches that.
    public func deleteAcls(_ request: DeleteAclsRequest) -> ControllerResult<DeleteAclsResponse> {
        var response = DeleteAclsResponse()
        var removed = [AclBinding]()
        var released = Set<AclBinding>()
        let formerOwners = Set(request.formerOwners)
        var search = AclSearch(image.acls)
        var candidatesLeft = 4 * image.acls.count + 200_000
        response.filterResults = request.filters.map { filter in
            if filter.hasUnknownCode {
                return .init(ControllerError(.invalidRequest, "The filter has an unknown code."))
            }
            guard candidatesLeft > 0 else {
                return .init(
                    ControllerError(.invalidRequest, "The request has too many broad filters. Send fewer at a time."))
            }
            let candidates = search.candidates(for: filter)
            candidatesLeft -= candidates.count
            let matches = candidates.filter(filter.matches(candidate:))
            guard removed.count + released.count + matches.count <= Controller.maximumAclsPerRequest else {
                return .init(.tooManyAcls(.invalidRequest))
            }
            released.formUnion(matches.filter { outlasts(.acl($0), owners: formerOwners) })
            let rules = matches.filter { !released.contains($0) }
            removed += rules
            var row = DeleteAclsResponse.DeleteAclsFilterResult(nil)
            row.matchingAcls = rules.sorted().map { .init($0) }
            return row
        }
        var records = Set(removed).sorted().map { MetadataRecord.acl(AclRecord($0, isRemoval: true)) }
        records += released.sorted().flatMap { release(.acl($0), from: formerOwners) }
        return ControllerResult(records: records, reply: response)
    }
}

extension ControllerError {
    fileprivate static func tooManyAcls(_ code: ErrorCode) -> ControllerError {
        ControllerError(code, "One request can change at most \(Controller.maximumAclsPerRequest) ACLs.")
    }
}
