import MartletBytes
import MartletKafkaProtocol
import MartletMetadata

extension Controller {
    /// How many producer ids a broker gets at a time.
    public static let producerIdBlockSize: Int64 = 1000

    /// Allocates the next block of producer ids to a broker.
    public func allocateProducerIds(
        brokerId: NodeID, brokerEpoch: BrokerEpoch
    ) -> ControllerResult<Result<Range<Int64>, ControllerError>> {
        guard let broker = image.brokers[brokerId] else {
            return ControllerResult(
                reply: .failure(ControllerError(.brokerIdNotRegistered, "Broker \(brokerId) is not registered.")))
        }
        guard broker.epoch == brokerEpoch else {
            let message = "Broker \(brokerId) has the epoch \(broker.epoch), not \(brokerEpoch)."
            return ControllerResult(reply: .failure(ControllerError(.staleBrokerEpoch, message)))
        }
        let (end, isExhausted) = image.nextProducerId.addingReportingOverflow(Controller.producerIdBlockSize)
        guard !isExhausted else {
            return ControllerResult(
                reply: .failure(ControllerError(.unknownServerError, "There are no producer ids left.")))
        }
        let record = ProducerIdsRecord(brokerId: brokerId, brokerEpoch: brokerEpoch, nextId: end)
        return ControllerResult(records: [.producerIds(record)], reply: .success(image.nextProducerId..<end))
    }
}
