import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletPlainText
import MartletServerAdmin
import MartletTextFormats

struct UserRotateCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "rotate", abstract: "Give a user a new password, and keep the previous one valid",
            discussion: """
                No connection is closed. When all clients have the new password, end the previous one with \
                'martlet user retire'. The password is asked for on a terminal; otherwise it is the first line of standard input.
                """,
            examples: [Example("takes the new password from a file", "martlet user rotate alice < password.txt")])
    }

    @Argument(help: "The name of the user.")
    var user: String
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        let password = try readPassword(of: user)
        try ClusterSession.run(connection) { session in
            try session.call { session.admin.users.rotatePassword(of: user, to: password, completion: $0) }
            let text =
                "the user \(user.onOneLine) has the password now; a previous one is valid until 'martlet user retire'\n"
            session.write(output.choose(text, result: "rotated", ["user": .string(user)]))
        }
    }
}

struct UserRetireCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "retire", abstract: "End the previous password of a user",
            discussion: "This completes 'martlet user rotate'. It fails while a connection uses that password.",
            examples: [Example("only the new password works afterwards", "martlet user retire alice")])
    }

    @Argument(help: "The name of the user.")
    var user: String
    @Flag(help: "Close the connections that still use the previous password.")
    var force = false
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            try session.call { session.admin.users.retirePassword(of: user, force: force, completion: $0) }
            let text = "the user \(user.onOneLine) has only one password now\n"
            session.write(output.choose(text, result: "retired", ["user": .string(user)]))
        }
    }
}
