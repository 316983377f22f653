import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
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
        try ClusterSession.run(connection) { session in delete(groups[...], session, hasFailed: false) }
    }

    private func delete(_ names: ArraySlice<String>, _ session: ClusterSession, hasFailed: Bool) {
        guard let name = names.first else { return session.finish(hasFailed ? .failure : .success) }
        session.admin.groups.delete(name) { result in
            switch result {
            case .success:
                session.write(output.choose("deleted \(name.onOneLine)\n", result: "deleted", ["group": .string(name)]))
            case .failure(let error): session.report(error)
            }
            let isFailure = if case .failure = result { true } else { false }
            delete(names.dropFirst(), session, hasFailed: hasFailed || isFailure)
        }
    }
}
