import MartletKafkaClientCore
import MartletRuntime
import MartletTextFormats

/// The records that a benchmark sends.
package struct Load {
    /// Bytes of a value.
    let size: Int
    /// Records per second; nil for as many as the producer accepts.
    let rate: Int?
    /// How many are measured; nil for those of `duration`.
    let records: Int?
    /// In seconds, as is `warmUp`.
    let duration: Int
    let warmUp: Int
    let producer: ProducerConfiguration
    /// The producer's options as the report names them.
    let producerSettings: [JSON.Member]

    package init(
        size: Int, rate: Int?, records: Int?, duration: Int, warmUp: Int, producer: ProducerConfiguration,
        producerSettings: [JSON.Member]
    ) {
        self.size = size
        self.rate = rate
        self.records = records
        self.duration = duration
        self.warmUp = warmUp
        self.producer = producer
        self.producerSettings = producerSettings
    }

    func plan(_ topic: String) -> LoadGenerator.Plan {
        LoadGenerator.Plan(
            topic: topic, rate: rate.map(Double.init), records: records, duration: .seconds(Int64(duration)),
            warmUp: .seconds(Int64(warmUp)))
    }
}
