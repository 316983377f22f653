import MartletArgumentParsing

/// The options that choose a topic, or one of its partitions.
struct PartitionOptions: ParsableArguments {
    @Option(
        name: .long(short: "t"), valueName: "TOPIC", kind: .topic,
        help: "The topic that has records of the transactions.")
    var topic: String?
    @Option(name: .long(short: "p"), valueName: "N", help: "One partition of that topic.")
    var partition: Int32?

    func validate() throws {
        if partition != nil, topic == nil { throw ValidationError("--partition needs --topic") }
    }
}
