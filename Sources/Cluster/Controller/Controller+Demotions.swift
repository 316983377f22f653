import MartletBugInjection
public import MartletBytes
public import MartletClocks
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

extension Controller {
    /// Demotes an active broker that others have found sick, and elects other leaders for its partitions.
    ///
    /// It ends the automatic demotion of any other broker. So a load that makes each leader look sick in turn cannot use up the brokers.
    public func demoteBroker(_ id: NodeID, evidence: Demotion.Evidence, now: WallTime) -> ControllerResult<Void> {
        guard image.formatLevel.hasDemotions, let broker = image.brokers[id], broker.isActive, broker.demotion == nil
        else { return ControllerResult(reply: ()) }
        let others = image.brokers.values.filter { $0.demotion?.isAutomatic == true }.map(\.id).sorted()
        var changes = others.map { DemotionRecord(brokerId: $0, demotion: nil) }
        if PlantedBug.severalBrokersDemoted.isOn { changes = [] }
        changes.append(DemotionRecord(brokerId: id, demotion: Demotion(time: now, evidence: evidence)))
        return ControllerResult(records: records(of: changes), reply: ())
    }

    /// Ends an automatic demotion. The leaders then add the broker to their in-sync replicas.
    public func endAutomaticDemotion(of id: NodeID) -> ControllerResult<Void> {
        guard image.brokers[id]?.demotion?.isAutomatic == true else { return ControllerResult(reply: ()) }
        return ControllerResult(records: records(of: [DemotionRecord(brokerId: id, demotion: nil)]), reply: ())
    }

    /// Ends a demotion of either kind if no other broker is left that could take over.
    func endDemotionOfOnlyBroker() -> [MetadataRecord] {
        guard image.brokers.count == 1, let broker = image.brokers.values.first, broker.demotion != nil else {
            return []
        }
        return records(of: [DemotionRecord(brokerId: broker.id, demotion: nil)])
    }

    /// Demotes a broker for an operator, or ends its demotion of either kind. Repeating a request changes nothing.
    ///
    /// - Returns: BROKER_ID_NOT_REGISTERED for an unknown broker, and INVALID_REQUEST for a demotion of a broker that is
    ///   alone, or below format level 3.
    public func alterDemotion(_ request: AlterDemotionRequest, now: WallTime) -> ControllerResult<AlterDemotionResponse>
    {
        do throws(ControllerError) {
            let changes = try changes(for: request, now: now)
            return ControllerResult(records: records(of: changes), reply: AlterDemotionResponse())
        } catch {
            return ControllerResult(reply: AlterDemotionResponse(error))
        }
    }

    private func changes(for request: AlterDemotionRequest, now: WallTime) throws(ControllerError) -> [DemotionRecord] {
        guard let broker = image.brokers[NodeID(request.brokerId)] else {
            throw ControllerError(.brokerIdNotRegistered, "Broker \(request.brokerId) is not registered.")
        }
        guard request.isDemoted else {
            return broker.demotion == nil ? [] : [DemotionRecord(brokerId: broker.id, demotion: nil)]
        }
        guard image.isShared, image.brokers.count > 1 else {
            throw ControllerError(.invalidRequest, "This broker is alone, so no other one can take over.")
        }
        guard image.formatLevel.hasDemotions else {
            throw ControllerError(.invalidRequest, "Demoting a broker needs format level 3.")
        }
        if broker.demotion?.isAutomatic == false { return [] }
        return [DemotionRecord(brokerId: broker.id, demotion: Demotion(time: now, evidence: nil))]
    }

    /// The records of the changes, and those of the partitions that follow from them.
    private func records(of changes: [DemotionRecord]) -> [MetadataRecord] {
        let records = changes.map(MetadataRecord.demotion)
        let next = after(records)
        return records + next.changePartitions(of: next.image.topics.all, where: next.hasDemotedReplicaInSync)
    }

    func hasDemotedReplicaInSync(_ state: PartitionState) -> Bool {
        state.inSyncReplicas.contains { image.brokers[$0]?.demotion != nil }
    }
}
