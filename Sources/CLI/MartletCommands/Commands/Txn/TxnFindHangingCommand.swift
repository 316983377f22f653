import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession

struct TxnFindHangingCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "find-hanging", abstract: "Find transactions that no coordinator will end",
            discussion: """
                A transaction hangs if it is open in a partition and no coordinator knows that. It never times out, so \
                consumers with read_committed wait for ever. Without --topic all partitions are searched, internal \
                ones too. The status is 1 if a transaction hangs, or if a partition or a coordinator cannot be reached.
                """,
            examples: [
                Example("in the whole cluster", "martlet txn find-hanging"),
                Example("in one topic, as JSON", "martlet txn find-hanging --topic orders --json"),
            ], seeAlso: ["martlet txn abort", "martlet txn describe"])
    }

    @Flag(help: "Write one JSON object per line.")
    var json = false
    @OptionGroup(title: "Partition options") var scope: PartitionOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            let survey = try session.survey(scope)
            session.show(survey.hanging, json: json)
            for problem in survey.problems { session.report(problem) }
            guard survey.hanging.isEmpty, survey.problems.isEmpty else { throw ExitCode.failure }
            if !json { session.terminal.writeError("no hanging transactions\n") }
        }
    }
}
