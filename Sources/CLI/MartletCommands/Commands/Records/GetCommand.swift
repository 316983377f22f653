import MartletArgumentParsing
import MartletBytes
import MartletClocks
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText
import MartletRecordStreams
import MartletRuntime
import MartletTopicRecords

struct GetCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "get", abstract: "Print the latest value of a key",
            discussion: """
                Searches the committed records of all partitions, since producers place keys differently and topics get \
                more partitions. If several have the key, the latest timestamp decides. There is no index: for a key that \
                is missing or not in its usual partition, most of the topic is read.
                The status is 3 if there is no record with the key, or if the latest is a tombstone, which only --json prints. \
                As in compaction, a tombstone does not delete a value in another partition, or a key that was written with \
                another schema id. \
                The status is 1 if a key on the way cannot be decoded, since that record may be the latest.
                """,
            examples: [
                Example("the value", "martlet get customers ann"),
                Example(
                    "with its offset, time and headers, decoded by its schema",
                    "martlet get customers ann --json --decode"),
            ], seeAlso: ["martlet consume"])
    }

    @Argument(valueName: "TOPIC", kind: .topic, help: "The topic to search.")
    var topic: String
    @Argument(valueName: "KEY", help: "The key; as JSON if it has a schema.")
    var key: String
    @Option(name: .long(short: "p"), valueName: "N", help: "A partition to search. (default: all)")
    var partition: [Int32]
    @OptionGroup(title: "Output options") var format: RecordFormatOptions
    @OptionGroup(title: "Output options") var binary: BinaryFormatOptions
    @OptionGroup(title: "Connection options") var registry: RegistryOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    private static let notFound = ExitCode.distinctOutcome

    /// `deletion` says where the record is, if it is a tombstone.
    private typealias Found = (text: [UInt8], partition: TopicPartition, deletion: String?)

    func validate() throws {
        if topic.contains("*") { throw ValidationError("give the name of one topic") }
    }

    func run() throws {
        let decoder = try format.decoder(registry, connection)
        let keySchemas = try decoder.map { SchemaDecoder($0.client) } ?? registry.filterDecoder(connection)
        let keyDecoder = RecordDecoder(schemas: keySchemas, formats: binary.formats)
        try ClusterSession.run(connection) { session in
            var output = format.output(decoder: RecordDecoder(schemas: decoder, formats: binary.formats), session)
            let copy = { (record: ConsumedRecord, partition: TopicPartition) -> Found in
                let place = "\(Instant.text(record.timestamp)) (offset \(record.offset) of \(partition))"
                return (output.text(of: record, partition), partition, record.value == nil ? place : nil)
            }
            let lookup = KeyLookup(key: Array(key.utf8), decoder: keyDecoder, client: session.client)
            let partitions = try session.findPartitions(of: [topic], numbers: partition)
            let bounds = try ReadingBounds.lookUp(
                partitions, from: .beginning, now: .current(), hasEnd: true, isolationLevel: .readCommitted, session)
            let found = try session.call { lookup.find(in: bounds.ranges, copy: copy, completion: $0) }
            lookup.unjudged.report()
            if let found { warnOfMisplacedTombstone(found, session) }
            try show(found?.record, isCertain: lookup.unjudged.count == 0, session)
        }
        if let failure = decoder?.failure { throw failure }
    }

    private func warnOfMisplacedTombstone(_ found: KeyLookup.Found<Found>, _ session: ClusterSession) {
        let partition = found.record.partition
        guard let tombstone = found.laterTombstone, tombstone.partition != partition, let place = tombstone.deletion
        else { return }
        session.terminal.warn(
            "\(partition) keeps this value, because the key's tombstone of \(place) is in another partition. "
                + "Producers use different partitioners, or the topic has grown. To delete the value, write a "
                + "tombstone with --partition \(partition.partition)")
    }

    /// - Parameter isCertain: false if a record that could not be judged may be the key's latest.
    private func show(_ found: Found?, isCertain: Bool, _ session: ClusterSession) throws {
        guard isCertain else {
            if let found, found.deletion == nil || format.json { session.write(found.text) }
            throw ExitCode.failure
        }
        guard let found else {
            throw CommandFailure("\(topic) has no record with the key \(key.onOneLine)", status: Self.notFound)
        }
        if found.deletion == nil || format.json { session.write(found.text) }
        guard let deletion = found.deletion else { return }
        throw CommandFailure("the key \(key.onOneLine) was deleted at \(deletion)", status: Self.notFound)
    }
}
