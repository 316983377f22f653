import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaConnections
import MartletPlainText
import MartletServerAdmin
import MartletTextFormats

struct UserCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "user", abstract: "Create, list and delete the users who log in with a password",
            discussion: "One password serves SCRAM-SHA-256, SCRAM-SHA-512, PLAIN and the schema registry.",
            examples: [Example("asks for the password", "martlet user create alice")],
            subcommands: [
                UserCreateCommand.self, UserListCommand.self, UserRotateCommand.self, UserRetireCommand.self,
                UserDeleteCommand.self,
            ])
    }
}

struct UserCreateCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "create", abstract: "Create a user, or give one a new password",
            discussion: """
                The password is asked for on a terminal; otherwise it is the first line of standard input. \
                Connections with another password are closed. 'martlet user rotate' keeps them.
                """,
            examples: [
                Example("asks for the password", "martlet user create alice"),
                Example("takes it from a file", "martlet user create alice < password.txt"),
            ])
    }

    @Argument(help: "The name of the user.")
    var user: String
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        let password = try readPassword(of: user)
        try ClusterSession.run(connection) { session in
            try session.call { session.admin.users.setPassword(password, of: user, completion: $0) }
            session.write(
                output.choose(
                    "the user \(user.onOneLine) has the password now\n", result: "set", ["user": .string(user)]))
        }
    }
}

struct UserListCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "list", abstract: "Show the users", examples: [Example("all users", "martlet user list")])
    }

    @Flag(help: "Write one JSON object per line.")
    var json = false
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            let users = try session.call(session.admin.users.list)
            show(users, session)
        }
    }

    private func show(_ users: [UserSummary], _ session: ClusterSession) {
        if json {
            session.write(users.jsonLines)
        } else if users.isEmpty {
            session.terminal.writeError("there is no user\n")
        } else {
            var table = TextTable(["user", "mechanisms"])
            for user in users {
                let rotation = user.hasPreviousPassword ? " (the previous password is valid too)" : ""
                table.append([user.name, user.mechanisms.joined(separator: ", ") + rotation])
            }
            session.write(table.fitted)
        }
    }
}

struct UserDeleteCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "delete", abstract: "Delete a user",
            discussion: """
                The user's connections are closed, and its delegation tokens end. Its grants are removed and printed; its denials stay. \
                Before it deletes the user that it logs in as, the command asks, or needs --yes.
                """,
            examples: [Example("ends her access", "martlet user delete alice")])
    }

    @Argument(help: "The name of the user.")
    var user: String
    @Flag(help: "Keep the grants, because the name logs in by other means too, or is to be created again.")
    var keepAcls = false
    @OptionGroup var confirmation: ConfirmationOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    /// Whoever deletes another user keeps the right to add one, so only this can leave a cluster without an administrator.
    private func confirmOwnDeletion() throws {
        guard connection.settings.security.passwordUser == user else { return }
        try confirmation.requireConfirmation(
            warning: """
                \(user.onOneLine) is the user that you log in as. If there is no other administrator, nobody can add a user \
                afterwards (docs/operate/security/LOCKED-OUT.md has the way back)
                """)
    }

    func run() throws {
        try confirmOwnDeletion()
        try ClusterSession.run(connection) { session in
            let changesOfAcls = try session.call {
                session.admin.users.delete(user, keepingAcls: keepAcls, completion: $0)
            }
            let lines = ["deleted the user \(user)"] + changesOfAcls
            let text = lines.map { "\($0.onOneLine)\n" }.joined()
            session.write(
                output.choose(text, result: "deleted", ["user": .string(user), "acls": .strings(changesOfAcls)]))
        }
    }
}
