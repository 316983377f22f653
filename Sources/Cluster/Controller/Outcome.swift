public import MartletKafkaMessages
import MartletKafkaProtocol

/// A response, or a row of one, that says whether something was done.
public protocol Outcome {
    init()
    var errorCode: ErrorCode { get set }
    var errorMessage: String? { get set }
}

extension Outcome {
    /// - Parameters:
    ///   - error: nil for a success.
    ///   - identify: sets the fields that say what the outcome is about.
    public init(_ error: ControllerError?, _ identify: (inout Self) -> Void = { _ in }) {
        self.init()
        errorCode = (error?.code ?? .none)
        errorMessage = error?.message
        identify(&self)
    }
}

extension AlterClientQuotasResponse.EntryData: Outcome {}
extension AlterConfigsResponse.AlterConfigsResourceResponse: Outcome {}
extension AlterDemotionResponse: Outcome {}
extension AlterPartitionReassignmentsResponse.ReassignablePartitionResponse: Outcome {}
extension AlterPartitionReassignmentsResponse: Outcome {}
extension AlterShareGroupOffsetsResponse: Outcome {}
extension AlterUserScramCredentialsResponse.AlterUserScramCredentialsResult: Outcome {}
extension BackupRoundResponse: Outcome {}
extension CheckClusterResponse: Outcome {}
extension ConsumerGroupDescribeResponse.DescribedGroup: Outcome {}
extension ConsumerGroupHeartbeatResponse: Outcome {}
extension CompareReplicasResponse: Outcome {}
extension CreateAclsResponse.AclCreationResult: Outcome {}
extension CreatePartitionsResponse.CreatePartitionsTopicResult: Outcome {}
extension CreateTopicsResponse.CreatableTopicResult: Outcome {}
extension DeleteAclsResponse.DeleteAclsFilterResult: Outcome {}
extension DeleteShareGroupOffsetsResponse: Outcome {}
extension DeleteTopicsResponse.DeletableTopicResult: Outcome {}
extension DescribeAclsResponse: Outcome {}
extension DescribeBalancerResponse: Outcome {}
extension DescribeElectionsResponse: Outcome {}
extension DescribeLoadResponse: Outcome {}
extension DescribeQuorumResponse: Outcome {}
extension DescribeUserScramCredentialsResponse.DescribeUserScramCredentialsResult: Outcome {}
extension DescribeUserScramCredentialsResponse: Outcome {}
extension ManageScrubberResponse: Outcome {}
extension ElectLeadersResponse.PartitionResult: Outcome {}
extension IncrementalAlterConfigsResponse.AlterConfigsResourceResponse: Outcome {}
extension JointFreezeResponse: Outcome {}
extension ListPartitionReassignmentsResponse: Outcome {}
extension ManageBackupResponse: Outcome {}
extension ManageMirrorsResponse: Outcome {}
extension ReadReplicaResponse: Outcome {}
extension ResolveTransactionsResponse: Outcome {}
extension RestorePositionsResponse: Outcome {}
extension RestoreTopicResponse: Outcome {}
extension ShareGroupDescribeResponse.DescribedGroup: Outcome {}
extension ShareGroupHeartbeatResponse: Outcome {}
extension StreamsGroupDescribeResponse.DescribedGroup: Outcome {}
extension StreamsGroupHeartbeatResponse: Outcome {}
extension UnregisterBrokerResponse: Outcome {}
extension UnregisterControllerResponse: Outcome {}
extension UpdateFeaturesResponse: Outcome {}
