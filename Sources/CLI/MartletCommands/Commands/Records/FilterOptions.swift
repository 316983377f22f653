import MartletArgumentParsing
import MartletCommandSession
import MartletTopicRecords

/// The conditions that a record has to meet.
struct FilterOptions: ParsableArguments {
    @Option(name: .long(short: "k"), valueName: "KEY", help: "Only records with exactly this key.")
    var key: String?
    @Option(
        valueName: "TEXT",
        help:
            "Only records with this text in the key, the value or a header. It is no regular expression, and case matters."
    )
    var grep: String?
    @Option(name: .long(short: "H"), valueName: "NAME[=VALUE]", help: "Only records with this header.")
    var header: [String]
    @Option(
        name: .customLong("where"), valueName: "FIELD=VALUE",
        help: "Only records whose value, as JSON, has this field: user.id=7, items[0].sku=A7.")
    var fields: [FieldArgument]

    var isEmpty: Bool { header.isEmpty && !comparesContents }

    private var comparesContents: Bool { key != nil || grep != nil || !fields.isEmpty }

    /// To be called before the session begins: it may ask the brokers for their registry.
    func filter(offsets: [Int32: Set<Int64>]? = nil, _ registry: RegistryOptions, _ connection: ClusterOptions) throws
        -> RecordFilter
    {
        RecordFilter(
            key: key.map { Array($0.utf8) }, text: grep, headers: header, fields: fields.map(\.condition),
            offsets: offsets, decoder: comparesContents ? try registry.filterDecoder(connection) : nil)
    }
}

struct FieldArgument: ExpressibleByArgument {
    let condition: FieldCondition
    let argumentText: String

    init(argument: String) throws(InvalidArgument) {
        guard let condition = FieldCondition(argument) else {
            throw InvalidArgument(
                "must be FIELD=VALUE, as in user.id=7 or items[0].sku=A7; there are no other operators")
        }
        (self.condition, argumentText) = (condition, argument)
    }
}
