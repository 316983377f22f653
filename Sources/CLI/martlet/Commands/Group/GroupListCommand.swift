import Admin
import ArgumentParsing
import CommandSession
import PlainText

struct GroupListCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "list", abstract: "List groups",
            examples: [
                Example("names, one per line", "martlet group list"),
                Example("with their types and states", "martlet group list --long"),
                Example("groups without members, as JSON", "martlet group list --state empty --json"),
            ], seeAlso: ["martlet group describe"])
    }

    @Option(valueName: "STATE[,…]", help: "List only groups in these states, such as stable or empty.")
    var state: GroupStates?
    @Option(valueName: "TYPE[,…]", help: "List only groups of these types: classic, consumer, share or streams.")
    var type: GroupTypes?
    @Flag(name: .long(short: "l"), help: "Also show types and states.")
    var long = false
    @Flag(help: "Write one JSON object per line.")
    var json = false
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func validate() throws {
        if long, json { throw ValidationError("--long and --json exclude each other") }
    }

    func run() throws {
        try ClusterSession.run(connection) { session in
            session.admin.groups.list { result in
                switch result {
                case .failure(let error): session.fail(error)
                case .success(let groups):
                    session.write(text(groups.filter(isWanted)))
                    session.finish()
                }
            }
        }
    }

    private func isWanted(_ group: ListedGroup) -> Bool {
        (state?.names.contains(GroupStates.plain(group.state ?? "")) ?? true)
            && (type?.names.contains(group.type?.lowercased() ?? "") ?? true)
    }

    private func text(_ groups: [ListedGroup]) -> String {
        if json { return groups.jsonLines }
        guard long else { return groups.map { "\($0.name.printable)\n" }.joined() }
        var table = TextTable(["group", "type", "state", "protocol"])
        for group in groups { table.append([group.name, group.type ?? "-", group.state ?? "-", group.protocolType]) }
        return table.isEmpty ? "" : table.text
    }
}
