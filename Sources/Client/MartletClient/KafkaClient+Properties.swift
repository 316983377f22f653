import MartletKafkaConnections
import MartletPlainText
import MartletSASL
import MartletTextFormats

extension KafkaClient.Configuration {
    /// Reads a file in Java's `.properties` syntax, as for `--command-config` of Kafka's tools.
    ///
    /// - Throws: `invalidArgument` if it cannot be read, or as ``init(properties:)``.
    public init(propertiesFile path: String) throws {
        let properties: [String: String]
        do {
            properties = try PropertiesFile(readPropertiesText(path)).values
        } catch let error as PropertiesFile.InvalidEscape {
            throw KafkaError(.invalidArgument, "\(path), line \(error.line): \\u needs four hexadecimal digits")
        } catch {
            throw KafkaError(.invalidArgument, "\(error)")
        }
        try self.init(properties: properties)
    }

    /// Takes the properties of Java's client; for TLS and logins also those of librdkafka. Each setting's documentation names its
    /// property. The rest goes to ``otherProperties``.
    ///
    /// - Throws: `invalidArgument`, with the name of a property whose value is wrong.
    public init(properties: [String: String]) throws {
        if let objection = ClientProperty.objection(toKeys: properties.keys) {
            throw KafkaError(.invalidArgument, objection)
        }
        var reader = PropertyReader(rest: properties)
        self.init(bootstrapServers: reader.take("bootstrap.servers") ?? "")
        clientID = reader.take("client.id") ?? clientID
        try reader.read("request.timeout.ms", &requestTimeout)
        try reader.read("default.api.timeout.ms", &callTimeout)
        try readSecurity(&reader)
        try readProducer(&reader)
        try readConsumer(&reader)
        otherProperties = reader.rest
    }

    private mutating func readSecurity(_ reader: inout PropertyReader) throws(KafkaError) {
        _ = try LinkSecurity.checked(reader.rest)
        let name = reader.take("security.protocol")?.uppercased() ?? ""
        let encryption = reader.take(prefixes: "ssl.")
        let login = reader.take(prefixes: "sasl.", "https.")
        if name.hasSuffix("SSL") { tls = TLSOptions(properties: encryption) }
        if name.hasPrefix("SASL") { sasl = SASLOptions(properties: login) }
        schemaRegistry = reader.take("schema.registry.url").map { .init(url: $0) }
        var registers = true
        try reader.read("auto.register.schemas", &registers)
        let access = reader.take(prefixes: "schema.registry.", "basic.auth.")
        schemaRegistry?.properties = access
        schemaRegistry?.registersSchemas = registers
    }

    private mutating func readProducer(_ reader: inout PropertyReader) throws(KafkaError) {
        try reader.read("acks", &producer.acks, ["all": .all, "-1": .all, "1": .leader, "0": .leader])
        producer.isIdempotent = producer.acks == .all
        try reader.read("enable.idempotence", &producer.isIdempotent)
        try reader.read(
            "compression.type", &producer.compression,
            Dictionary(uniqueKeysWithValues: KafkaProducer.Compression.allCases.map { ($0.rawValue, $0) }))
        producer.compressionLevel = try reader.number("compression.\(producer.compression).level")
        try reader.read(
            "partitioner", &producer.partitioner,
            ["murmur2_random": .murmur2, "consistent_random": .crc32, "fnv1a_random": .fnv1a])
        try reader.read("batch.size", &producer.batchBytes)
        try reader.read("buffer.memory", &producer.bufferBytes)
        try reader.read("max.request.size", &producer.maximumRequestBytes)
        try reader.read("linger.ms", &producer.linger)
        try reader.read("delivery.timeout.ms", &producer.deliveryTimeout)
        try reader.read("transaction.timeout.ms", &producer.transactionTimeout)
    }

    private mutating func readConsumer(_ reader: inout PropertyReader) throws(KafkaError) {
        let hasReset = reader.rest["auto.offset.reset"] != nil
        try reader.read(
            "auto.offset.reset", &consumer.start, ["earliest": .earliest, "latest": .latest, "none": nil, "error": nil])
        if hasReset { consumer.offsetReset = consumer.start }
        try reader.read("group.protocol", &consumer.groupProtocol, ["classic": .classic, "consumer": .consumer])
        consumer.instanceID = reader.take("group.instance.id")
        try readAssignor(&reader)
        try reader.read(
            "isolation.level", &consumer.isolation,
            ["read_committed": .readCommitted, "read_uncommitted": .readUncommitted])
        try reader.read("enable.auto.commit", &consumer.commitsAutomatically)
        try reader.read("auto.commit.interval.ms", &consumer.commitInterval)
        try reader.read("session.timeout.ms", &consumer.sessionTimeout)
        try reader.read("heartbeat.interval.ms", &consumer.heartbeatInterval)
        try reader.read("max.poll.interval.ms", &consumer.rebalanceTimeout)
        try reader.read("max.poll.records", &consumer.maximumBatchRecords)
        try reader.read("fetch.min.bytes", &consumer.fetchMinimumBytes)
        try reader.read("fetch.max.wait.ms", &consumer.fetchWait)
        try reader.read("fetch.max.bytes", &consumer.fetchBytes)
        try reader.read("max.partition.fetch.bytes", &consumer.partitionFetchBytes)
    }

    /// The client offers one assignor to its group. Of a list, that is the first.
    private mutating func readAssignor(_ reader: inout PropertyReader) throws(KafkaError) {
        let key = "partition.assignment.strategy"
        let first = reader.rest[key]?.split(separator: ",").first
        reader.rest[key] = first.map { String($0).trimmed.replacing("org.apache.kafka.clients.consumer.", with: "") }
        try reader.read(
            key, &consumer.assignor,
            [
                "range": .range, "rangeassignor": .range, "roundrobin": .roundRobin, "roundrobinassignor": .roundRobin,
                "cooperative-sticky": .cooperativeSticky, "cooperativestickyassignor": .cooperativeSticky,
            ])
        try reader.read("group.remote.assignor", &consumer.assignor, ["range": .range, "uniform": .uniform])
    }
}

/// Takes properties out of a dictionary. A missing one leaves its setting as it is.
private struct PropertyReader {
    var rest: [String: String]

    mutating func take(_ key: String) -> String? { rest.removeValue(forKey: key) }

    mutating func take(prefixes: String...) -> SecretProperties {
        let taken = rest.filter { prefixes.contains(where: $0.key.hasPrefix) }
        rest = rest.filter { taken[$0.key] == nil }
        return SecretProperties(values: taken)
    }

    mutating func number(_ key: String) throws(KafkaError) -> Int? {
        guard let text = take(key) else { return nil }
        try require(Int(text) != nil, "\(key) must be a whole number, not \"\(text)\"")
        return Int(text)
    }

    mutating func read(_ key: String, _ setting: inout Int) throws(KafkaError) { setting = try number(key) ?? setting }

    mutating func read(_ key: String, _ setting: inout Duration) throws(KafkaError) {
        setting = try number(key).map(Duration.milliseconds) ?? setting
    }

    mutating func read(_ key: String, _ setting: inout Bool) throws(KafkaError) {
        try read(key, &setting, ["true": true, "false": false])
    }

    mutating func read<Value>(_ key: String, _ setting: inout Value, _ choices: [String: Value]) throws(KafkaError) {
        guard let text = take(key) else { return }
        guard let value = choices[text.lowercased()] else {
            throw KafkaError(
                .invalidArgument,
                "\(key) must be one of \(choices.keys.sorted().joined(separator: ", ")), not \"\(text)\"")
        }
        setting = value
    }
}
