import MartletBrokerHealth
import MartletBytes
import MartletKafkaMessages
import MartletMetadata
import MartletRuntime

extension HealthReport {
    /// Leaves out symptoms that only a later version knows.
    init(_ message: DescribeQuorumResponse.BrokerHealth) {
        let slowest = message.directories.filter { $0.syncTimeMs >= 0 }.max { $0.syncTimeMs < $1.syncTimeMs }
        self.init(
            shardStall: .milliseconds(message.shardStallMs),
            diskStall: .milliseconds(message.directories.map(\.stallMs).max() ?? 0),
            syncTime: slowest.map { .milliseconds($0.syncTimeMs) }, bytesPerSecond: Int(slowest?.bytesPerSecond ?? 0),
            accusations: message.accusations.compactMap(Accusation.init)
        )
        if message.timestamp >= 0 { time = WallTime(timestamp: message.timestamp) }
    }
}

extension Accusation {
    fileprivate init?(_ message: DescribeQuorumResponse.Accusation) {
        guard let symptom = Symptom(rawValue: message.symptom) else { return nil }
        self.init(
            broker: NodeID(message.brokerId), epoch: BrokerEpoch(message.brokerEpoch), symptom: symptom,
            measurement: .milliseconds(message.measurementMs))
    }

    var message: DescribeQuorumResponse.Accusation {
        DescribeQuorumResponse.Accusation(
            brokerId: broker.rawValue, brokerEpoch: epoch.rawValue, symptom: symptom.rawValue,
            measurementMs: measurement.milliseconds)
    }
}
