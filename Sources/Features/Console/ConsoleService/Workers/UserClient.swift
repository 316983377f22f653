import Admin
import Authorization
import Bytes
import KafkaClientCore
import KafkaConnections
import Records
import Runtime

/// A Kafka client that all brokers take for one user at one address.
final class UserClient {

    let requester: Requester
    let signer: TokenSigner
    let client: Client
    private var producer: Producer?
    /// The topics that `producer` has sequence numbers for.
    private var writtenTopics: [String: UUID] = [:]
    /// Those of the last write.
    var encoders: RecordEncoding.Encoders = [:]

    init(for caller: Caller, _ worker: ConsoleWorker) {
        let loop = UserClientLoop(for: caller, worker)
        var configuration = ClientConfiguration(bootstrapServers: [loop.ownAddress], clientId: ClientSummary.consoleID)
        (configuration.requestTimeout, configuration.callTimeout) = (.seconds(15), .seconds(15))
        (configuration.retryBackoff, configuration.allowAutoTopicCreation) = (.milliseconds(10), false)
        var random = ProcessRandomNumberGenerator()
        client = Client(loop: loop, configuration: configuration, seed: random.next())
        (requester, signer) = (caller.requester, caller.signer)
    }

    /// The client has to know the topic.
    func producer(for topic: String, compression: Compression) -> Producer {
        let id = client.metadata.topics[topic]?.id ?? .zero
        if let earlier = writtenTopics.updateValue(id, forKey: topic), earlier != id { producer.take()?.close() }
        if let producer, producer.configuration.compression == compression { return producer }
        producer?.close()
        var configuration = ProducerConfiguration()
        configuration.compression = compression
        (configuration.batchSize, configuration.maximumRequestSize) = (128 << 10, 64 << 20)
        (configuration.deliveryTimeout, configuration.metadataTimeout) = (.seconds(30), .seconds(15))
        let made = Producer(client: client, configuration: configuration)
        producer = made
        return made
    }

    func close() {
        producer?.close()
        client.close()
    }
}
