import MartletAdminCore
import MartletAuthorization
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletRecords
import MartletRuntime

/// A Kafka client that all brokers take for one user at one address.
final class UserClient {
    let requester: Requester
    let signer: TokenSigner
    let client: Client
    private var producer: Producer?
    /// The topics that `producer` has sequence numbers for.
    private var writtenTopics: [String: UUID] = [:]
    /// The schema encoders of the last write, which the next one may use again.
    var encoders: RecordEncoding.Encoders = [:]

    init(for caller: Caller, on worker: ConsoleWorker) {
        let loop = UserClientLoop(for: caller, on: worker)
        var configuration = ClientConfiguration(bootstrapServers: [loop.ownAddress], clientId: ClientSummary.consoleID)
        configuration.requestTimeout = .seconds(15)
        configuration.callTimeout = .seconds(15)
        configuration.retryBackoff = .milliseconds(10)
        configuration.allowAutoTopicCreation = false
        var random = ProcessRandomNumberGenerator()
        client = Client(loop: loop, configuration: configuration, seed: random.next())
        requester = caller.requester
        signer = caller.signer
    }

    /// Returns a producer for a topic whose metadata the client has: the one of the last write, if that still fits.
    func producer(for topic: String, compression: Compression) -> Producer {
        let id = client.metadata.topics[topic]?.id ?? .zero
        if let earlierID = writtenTopics[topic], earlierID != id {
            // The topic was deleted and created again, so the producer's sequence numbers are those of another log.
            producer.take()?.close()
        }
        writtenTopics[topic] = id
        if let producer, producer.configuration.compression == compression { return producer }
        producer?.close()
        var configuration = ProducerConfiguration()
        configuration.compression = compression
        configuration.batchSize = 128 << 10
        configuration.maximumRequestSize = 64 << 20
        configuration.deliveryTimeout = .seconds(30)
        configuration.metadataTimeout = .seconds(15)
        let made = Producer(client: client, configuration: configuration)
        producer = made
        return made
    }

    func close() {
        producer?.close()
        client.close()
    }
}
