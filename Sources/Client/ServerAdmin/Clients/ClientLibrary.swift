/// The family of a client's library. It decides what the client's settings are called, and how its figures are read.
enum ClientLibrary {
    case java
    /// Also the libraries for Python, Go, .NET and JavaScript that contain it.
    case librdkafka
    case franzGo
    case sarama
    /// kafka-python and aiokafka.
    case python
    case other

    /// - Parameter software: the name and the version that the client has sent (KIP-511).
    init(software: String?) {
        let name = software?.prefix { $0 != " " } ?? ""
        switch name {
        case "apache-kafka-java": self = .java
        case "librdkafka": self = .librdkafka
        case _ where name.hasPrefix("confluent-kafka"): self = .librdkafka
        case "kgo": self = .franzGo
        case "sarama": self = .sarama
        case "kafka-python", "aiokafka": self = .python
        default: self = .other
        }
    }

    /// The setting for how long a producer waits for more records.
    var lingerSetting: String {
        switch self {
        case .java, .librdkafka, .other: "linger.ms"
        case .franzGo: "kgo.ProducerLinger"
        case .sarama: "Producer.Flush.Frequency"
        case .python: "linger_ms"
        }
    }

    /// The setting for the largest size of a batch.
    var batchSizeSetting: String {
        switch self {
        case .java, .other: "batch.size"
        case .librdkafka: "batch.size and batch.num.messages"
        case .franzGo: "kgo.ProducerBatchMaxBytes"
        case .sarama: "Producer.Flush.MaxMessages"
        case .python: "batch_size (max_batch_size in aiokafka)"
        }
    }

    /// The setting for how long a consumer may process records before it loses its partitions.
    var processingTimeSetting: String {
        switch self {
        case .java, .librdkafka, .other: "max.poll.interval.ms"
        case .franzGo: "kgo.RebalanceTimeout"
        case .sarama: "Consumer.Group.Rebalance.Timeout"
        case .python: "max_poll_interval_ms"
        }
    }

    /// Why a client of this library may not ask for a subscription.
    var reasonForSilence: String {
        switch self {
        case .java:
            "Java's client reports from version 3.7 on, unless enable.metrics.push is false, as in an admin client."
        case .librdkafka: "librdkafka reports from version 2.5 on, unless enable.metrics.push is false."
        case .franzGo: "Recent versions of franz-go report, unless kgo.DisableClientMetrics is set."
        case .sarama, .python: "Its library has no client telemetry (KIP-714)."
        case .other: "Its library probably has no client telemetry (KIP-714)."
        }
    }
}
