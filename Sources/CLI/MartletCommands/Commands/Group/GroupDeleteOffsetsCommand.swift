import MartletAdminCore
import MartletArgumentParsing
import MartletBytes
import MartletCommandSession
import MartletKafkaClientCore
import MartletTextFormats

struct GroupDeleteOffsetsCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "delete-offsets",
            abstract: "Delete a group's offsets in topics that no member reads",
            examples: [
                Example("the offsets in a topic", "martlet group delete-offsets billing --topic orders"),
                Example("the offsets in two partitions", "martlet group delete-offsets billing --topic orders:0,3"),
            ], seeAlso: ["martlet group describe", "martlet group delete"])
    }

    @Argument(valueName: "GROUP", kind: .group, help: "The name of the group.")
    var group: String
    @Option(name: .long(short: "t"), valueName: "TOPIC[:N,…]", kind: .topic, help: "A topic, or some partitions of it.")
    var topic: [PartitionSelection]
    @OptionGroup var confirmation: ConfirmationOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func validate() throws {
        if topic.isEmpty { throw ValidationError("no topic is given: use --topic") }
    }

    func run() throws {
        try confirmation.confirmDeletion(
            of: "the offsets of \(group) in \(listed("topic", topic.map(\.argumentText)))",
            at: connection.bootstrap.argumentText)
        try ClusterSession.run(connection) { session in
            let deletion = try session.call {
                session.admin.groups.deleteOffsets(of: group, selected: topic, completion: $0)
            }
            try show(deletion, session)
        }
    }

    private func show(_ deletion: OffsetDeletion, _ session: ClusterSession) throws {
        switch deletion {
        case .noOffset(let selection):
            session.terminal.writeError("error: group \(group) has no offset in \(selection.argumentText)\n")
            throw ExitCode.failure
        case .requested(let outcomes):
            var errors: Set<String> = []
            for partition in outcomes.partitions {
                switch outcomes[partition] {
                case .success:
                    session.write(
                        output.choose(
                            "deleted the offset of \(group) in \(partition)\n", result: "deleted",
                            of: JSON(members: ["group": .string(group)]).merging(partition.json)))
                case .failure(let error): if errors.insert(error.message).inserted { session.report(error) }
                }
            }
            guard errors.isEmpty else { throw ExitCode.failure }
        }
    }
}
