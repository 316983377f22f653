import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletPlainText
import MartletTextFormats
import MartletTopicRecords

struct GroupSkipCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "skip", abstract: "Unblock a key by giving up its dead record",
            discussion: """
                In a share group with martlet.share.order.on.dead=block, a dead record blocks the later records of its key. \
                This command gives the record up at once, so that the key's next record is delivered. Its dead letter stays in \
                its topic, but a redrive sends it only with --again.
                """,
            examples: [
                Example("see which records block their keys", "martlet group describe mailers"),
                Example("skip one", "martlet group skip mailers mails-0@17"),
            ], seeAlso: ["martlet group redrive", "martlet group redeliver"])
    }

    @OptionGroup var options: DeadRecordOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws { try options.perform(.skip, output: output, connection: connection) }
}

struct GroupRedeliverCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "redeliver", abstract: "Deliver a record to a share group again",
            discussion: """
                The record may be dead or accepted, and needs no dead letter. Nothing is written to its topic, and its delivery \
                count begins anew. A record that blocks its key keeps its place in the key. Other records arrive out of order. \
                A record that is still unfinished is left as it is.

                The dead letters that the record has so far count as retried, so a redrive sends them only with --again.
                """,
            examples: [Example("one record", "martlet group redeliver mailers mails-0@17")],
            seeAlso: ["martlet group redrive", "martlet group skip"])
    }

    @OptionGroup var options: DeadRecordOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws { try options.perform(.redeliver, output: output, connection: connection) }
}

/// The group and the records of a `DeadRecordAction`.
struct DeadRecordOptions: ParsableArguments {
    @Argument(valueName: "GROUP", kind: .group, help: "The share group.")
    var group: String
    @Argument(isRequired: true, valueName: "RECORD", help: "A record, like mails-0@17.")
    var records: [RecordRangeArgument]

    /// Handles the records one by one. A failure is reported, and does not stop the others.
    func perform(_ action: DeadRecordAction, output: OutputOptions, connection: ClusterOptions) throws {
        if let several = records.first(where: { $0.range.offsets.lowerBound != $0.range.offsets.upperBound }) {
            throw ValidationError("\(several.argumentText) is a range; name single records")
        }
        try ClusterSession.run(connection) { session in
            var hasFailed = false
            for record in records.map(\.range) {
                let resolution = JobResolution(
                    action, recordAt: record.offsets.lowerBound, of: record.partition, in: group, client: session.client
                )
                resolution.waitsLonger = {
                    session.reportWaitForRedrive(of: group)
                    return true
                }
                do {
                    try session.call(resolution.run)
                    report(action, of: record, output: output, session)
                } catch let error as ClientError {
                    session.report(ClientError(error.code, "\(record): \(error.message)", isInDoubt: error.isInDoubt))
                    hasFailed = true
                }
            }
            if hasFailed { throw ExitCode.failure }
        }
    }

    private func report(
        _ action: DeadRecordAction, of record: RecordRange, output: OutputOptions, _ session: ClusterSession
    ) {
        let text = action == .skip ? "skipped \(record)" : "group \(group) will get \(record)"
        let result = action == .skip ? "skipped" : "redelivered"
        session.write(
            output.choose(
                "\(text.onOneLine)\n", result: result, ["group": .string(group), "record": .string("\(record)")]))
    }
}

/// `TOPIC-PARTITION@OFFSET`, or `TOPIC-PARTITION@FIRST-LAST`.
struct RecordRangeArgument: ExpressibleByArgument {
    let range: RecordRange

    init(argument: String) throws(InvalidArgument) {
        guard let range = RecordRange(argument) else {
            throw InvalidArgument("must be TOPIC-PARTITION@OFFSET, such as mails-0@17")
        }
        self.range = range
    }

    var argumentText: String { range.description }
}
