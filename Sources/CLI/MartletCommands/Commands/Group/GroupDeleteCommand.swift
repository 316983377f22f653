import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText
import MartletTextFormats

struct GroupDeleteCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "delete", abstract: "Delete groups without members, and their offsets",
            examples: [Example("one group", "martlet group delete billing")],
            seeAlso: ["martlet group list", "martlet group delete-offsets"])
    }

    @Argument(isRequired: true, valueName: "GROUP", kind: .group, help: "Names of the groups.")
    var groups: [String]
    @OptionGroup var confirmation: ConfirmationOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try confirmation.confirmDeletion(
            of: "\(listed("group", groups)) with all offsets", at: connection.bootstrap.argumentText)
        try ClusterSession.run(connection) { session in
            var hasFailed = false
            for name in groups {
                do {
                    try session.call { session.admin.groups.delete(name, completion: $0) }
                    session.write(
                        output.choose("deleted \(name.onOneLine)\n", result: "deleted", ["group": .string(name)]))
                } catch let error as ClientError {
                    session.report(error)
                    hasFailed = true
                }
            }
            if hasFailed { throw ExitCode.failure }
        }
    }
}
