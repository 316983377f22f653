import Admin
import Authorization
import Bytes
import KafkaClientCore
import KafkaConnections
import Records
import RegistryProtocol
import Runtime
import SchemaClient
import SchemaRegistry
import TextFormats
import TopicRecords

/// A Kafka client that all brokers take for one user at one address.
final class UserClient {

    let requester: Requester
    let signer: TokenSigner
    let client: Client
    private var producer: Producer?
    /// The topics that `producer` has sequence numbers for.
    private var writtenTopics: [String: UUID] = [:]
    private var encoders: [RecordPart: (schema: RegisteredSchema, encoder: SchemaEncoder)] = [:]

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

    /// For the latest schema of a topic's keys or values; nil if there is none.
    func encoder(for part: RecordPart, of topic: String, _ registry: RegistryClient) throws -> SchemaEncoder? {
        let latest: RegisteredSchema
        do {
            latest = try registry.schema(part.subject(ofTopic: topic), "latest")
        } catch let failure as SchemaFailure where failure.code == .subjectNotFound {
            return nil
        }
        if encoders[part]?.schema.json != latest.json { encoders[part] = (latest, try SchemaEncoder(latest, registry)) }
        return encoders[part]?.encoder
    }

    func close() {
        producer?.close()
        client.close()
    }
}
