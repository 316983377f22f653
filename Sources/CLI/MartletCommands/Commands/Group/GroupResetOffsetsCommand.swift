import MartletAdminCore
import MartletArgumentParsing
import MartletBytes
import MartletCommandSession
import MartletPlainText
import MartletRuntime

struct GroupResetOffsetsCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "reset-offsets", abstract: "Change the offsets of a group without members",
            discussion: """
                Shows the new offsets, and sets them only with --execute. An offset outside of a partition's log is \
                replaced by the nearer end of the log, with a remark. All members and HTTP workers must be stopped \
                first, because they would overwrite the new offsets.

                A group that does not exist is created. It becomes a share group if its name has settings of share \
                groups, or with --type share. Otherwise it becomes a consumer group.
                """,
            examples: [
                Example(
                    "show the new offsets for reading a topic again",
                    "martlet group reset-offsets billing --topic orders --to-earliest"),
                Example(
                    "set these offsets", "martlet group reset-offsets billing --topic orders --to-earliest --execute"),
                Example(
                    "go back ten records in two partitions",
                    "martlet group reset-offsets billing --topic orders:0,3 --shift-by -10 --execute"),
                Example(
                    "read all records of the last two hours again",
                    "martlet group reset-offsets billing --all-topics --by-duration 2h --execute"),
                Example(
                    "save the present offsets to a file",
                    "martlet group reset-offsets billing --all-topics --to-current --export billing.csv"),
                Example(
                    "restore the offsets from the file",
                    "martlet group reset-offsets billing --from-file billing.csv --execute"),
            ], seeAlso: ["martlet group describe", "martlet group delete-offsets"])
    }

    @Argument(valueName: "GROUP", kind: .group, help: "The name of the group.")
    var group: String
    @Option(name: .long(short: "t"), valueName: "TOPIC[:N,…]", kind: .topic, help: "A topic, or some partitions of it.")
    var topic: [PartitionSelection]
    @Flag(help: "All partitions for which the group has an offset.")
    var allTopics = false
    @OptionGroup(title: "Where to") var target: OffsetTargetOptions
    @Option(valueName: "TYPE", help: "The type that the group must have, or gets if it is created.")
    var type: GroupType?
    @OptionGroup var mode: ExecutionOptions
    @Option(
        valueName: "FILE", kind: .file,
        help: "Write the new offsets to a file, in the format of kafka-consumer-groups; - is standard output.")
    var export: String?
    @Flag(help: "Write one JSON object per line.")
    var json = false
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func validate() throws {
        if allTopics, !topic.isEmpty { throw ValidationError("--topic and --all-topics exclude each other") }
        if target.fromFile != nil {
            if allTopics || !topic.isEmpty {
                throw ValidationError("--from-file excludes --topic and --all-topics: the file names the partitions")
            }
        } else if !allTopics, topic.isEmpty {
            throw ValidationError("no topic is given: use --topic or --all-topics")
        }
        if json, export == "-" { throw ValidationError("--json and --export - exclude each other") }
    }

    func run() throws {
        let listed = try target.fromFile.map(readOffsets)
        try ClusterSession.run(connection) { session in
            let reset = OffsetReset(
                session: session, group: group, type: type, topics: topic,
                target: listed.map(OffsetTarget.listed) ?? target.target(now: session.eventLoop.wallTime)
                    ?? .current,
                output: OffsetReset.Output(isJSON: json, export: export), executes: mode.execute)
            try reset.run()
        }
    }

    private func readOffsets(_ path: String) throws(UnreadableFile) -> [TopicPartition: Int64] {
        let text = try readText(path)
        do throws(OffsetFile.Problem) {
            return try OffsetFile.offsets(text, of: group)
        } catch {
            throw UnreadableFile(path: path, reason: "\(error)")
        }
    }
}

extension GroupType: ExpressibleByArgument {}
