import Glibc
import MartletArgumentParsing
import MartletCommandSession
import MartletFilterLanguage
import MartletPlainText
import MartletRuntime
import MartletTopicRecords

/// The conditions that a record has to meet.
struct FilterOptions: ParsableArguments {
    @Option(
        name: .customLong("filter"), valueName: "EXPRESSION",
        help: """
            Only records for which this is true, as in 'total > 500 and status.matches("(?i)fail")'. It is a subset of CEL. \
            A bare name is a field of the value; there are also key, value, headers, timestamp, partition and offset.
            """)
    var expression: FilterArgument?
    @Option(name: .long(short: "k"), valueName: "KEY", help: "Only records with exactly this key.")
    var key: String?
    @Option(
        valueName: "TEXT",
        help: "Only records with this text in the key, the value or a header. It is no regular expression.")
    var grep: String?
    @Flag(name: .long(short: "i"), help: "Let --grep find its text in upper and lower case.")
    var ignoreCase = false
    @Option(name: .long(short: "H"), valueName: "NAME[=VALUE]", help: "Only records with this header.")
    var header: [String]
    @Option(
        name: .customLong("where"), valueName: "FIELD=VALUE",
        help: "Only records whose value, as JSON, has this field: user.id=7, items[0].sku=A7.")
    var fields: [FieldArgument]

    func validate() throws {
        guard ignoreCase, grep == nil else { return }
        throw ValidationError("--ignore-case needs --grep", hint: "In --filter, write FIELD.matches(\"(?i)TEXT\").")
    }

    var isEmpty: Bool { expression == nil && key == nil && grep == nil && header.isEmpty && fields.isEmpty }

    /// To be called before the session begins: it may ask the brokers for their registry.
    func filter(
        offsets: [Int32: Set<Int64>]? = nil, times: TimeRange = .all, formats: BinaryFormats, registry: RegistryOptions,
        connection: ClusterOptions
    ) throws -> RecordFilter {
        var conditions = RecordConditions(key: key.map { Array($0.utf8) }, headers: header)
        conditions.text = grep
        conditions.ignoresCase = ignoreCase
        conditions.fields = fields.map(\.condition)
        conditions.expression = expression?.parsed
        conditions.offsets = offsets
        conditions.times = times
        let schemas = conditions.comparesContents ? try registry.filterDecoder(connection) : nil
        return RecordFilter(conditions, decoder: RecordDecoder(schemas: schemas, formats: formats))
    }
}

extension RecordFilter {
    /// Warns of fields that no record had, since a misspelt name would look like a search without a match.
    func warnOfMissingFields() {
        for field in missingFields { Terminal.current().warn("no record had the field \(field)") }
    }
}

extension UnjudgedRecords {
    /// Prints an error if there are such records. The command must not succeed then, since they may match.
    func report() {
        guard let summary else { return }
        let terminal = Terminal.current()
        terminal.writeError("\(terminal.errorStyle.red("error")): \(summary.onOneLine)\n")
    }
}

struct FilterArgument: ExpressibleByArgument {
    let parsed: FilterExpression
    let argumentText: String

    init(argument: String) throws(InvalidArgument) {
        argumentText = argument
        do throws(FilterError) {
            parsed = try FilterExpression(argument, now: .current())
        } catch {
            throw InvalidArgument("\(error.message)\n\(error.excerpt(of: argument))")
        }
    }
}

struct FieldArgument: ExpressibleByArgument {
    let condition: FieldCondition
    let argumentText: String

    init(argument: String) throws(InvalidArgument) {
        guard let condition = FieldCondition(argument) else {
            throw InvalidArgument(
                "must be FIELD=VALUE, as in user.id=7 or items[0].sku=A7; --filter has the other operators")
        }
        self.condition = condition
        argumentText = argument
    }
}

/// How keys and values are read that have no schema, and are no text.
struct BinaryFormatOptions: ParsableArguments {
    @Option(valueName: "FORMAT", help: "Read keys as Java's serializers write numbers, or as UUIDs of 16 bytes.")
    var keyFormat: BinaryFormat?
    @Option(valueName: "FORMAT", help: "The same for values.")
    var valueFormat: BinaryFormat?

    var formats: BinaryFormats { BinaryFormats(key: keyFormat, value: valueFormat) }
}

extension BinaryFormat: ExpressibleByArgument {}
