import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletTextFormats

struct TopicDeleteCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "delete", abstract: "Delete topics and all their records",
            discussion: "Only a backup brings a topic back. On a terminal the command asks first.",
            examples: [
                Example("one topic", "martlet topic delete orders"),
                Example("several topics, whether they exist or not", "martlet topic delete a b c --if-exists"),
            ], seeAlso: ["martlet topic list"])
    }

    @Argument(isRequired: true, valueName: "TOPIC", kind: .topic, help: "Names of the topics.")
    var topics: [String]
    @Flag(help: "Do not fail if a topic does not exist.")
    var ifExists = false
    @OptionGroup var confirmation: ConfirmationOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try confirmation.confirmDeletion(
            of: "\(listed("topic", topics)) with all records", at: connection.bootstrap.argumentText)
        try ClusterSession.run(connection) { session in
            let results = try session.wait { session.admin.topics.delete(topics, completion: $0) }
            var hasFailed = false
            for (name, result) in results {
                switch result {
                case .success:
                    session.write(output.choose("deleted \(name)\n", result: "deleted", ["topic": .string(name)]))
                case .failure(let error) where ifExists && error.code == .broker(.unknownTopicOrPartition):
                    session.write(
                        output.choose("\(name) does not exist\n", result: "unchanged", ["topic": .string(name)]))
                case .failure(let error):
                    hasFailed = true
                    session.report(error)
                }
            }
            if hasFailed { throw ExitCode.failure }
        }
    }
}
