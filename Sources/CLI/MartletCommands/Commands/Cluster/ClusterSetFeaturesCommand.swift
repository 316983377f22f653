import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletPlainText
import MartletTextFormats

struct ClusterSetFeaturesCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "set-features", abstract: "Raise or lower the levels of the cluster's features",
            discussion: """
                'martlet cluster show' lists the features with their levels. A level can be raised once all brokers support \
                it, and brokers that do not support it cannot join afterwards.
                """,
            examples: [
                Example("the levels of Kafka 4.4", "martlet cluster set-features metadata.version=33 share.version=2"),
                Example(
                    "back to those of Kafka 4.3",
                    "martlet cluster set-features --downgrade metadata.version=30 share.version=1"),
            ], seeAlso: ["martlet cluster show"])
    }

    @Argument(isRequired: true, valueName: "FEATURE=LEVEL", help: "A feature and its new level. Level 0 turns it off.")
    var assignments: [String]
    @Flag(help: "Lower the levels instead of raising them.")
    var downgrade = false
    @Flag(help: "Have the brokers check the levels, and change nothing.")
    var dryRun = false
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        let levels = try parseLevels()
        try ClusterSession.run(connection) { session in
            let changed = session.orFail { (_: Void) in
                report(levels, session: session)
                session.finish()
            }
            session.admin.cluster.updateFeatures(
                to: levels, isDowngrade: downgrade, validateOnly: dryRun, completion: changed)
        }
    }

    private func parseLevels() throws -> [String: Int16] {
        var levels: [String: Int16] = [:]
        for assignment in assignments {
            let parts = assignment.split(separator: "=", omittingEmptySubsequences: false).map(String.init)
            guard parts.count == 2, !parts[0].isEmpty, let level = Int16(parts[1]), level >= 0 else {
                throw ValidationError("'\(assignment.printable)' is not FEATURE=LEVEL, as in share.version=2")
            }
            guard levels[parts[0]] == nil else { throw ValidationError("\(parts[0].printable) is named twice") }
            levels[parts[0]] = level
        }
        return levels
    }

    private func report(_ levels: [String: Int16], session: ClusterSession) {
        for (name, level) in levels.sorted(by: { $0.key < $1.key }) {
            let text = dryRun ? "dry run: \(name) can get level \(level)\n" : "\(name) has level \(level)\n"
            let result = dryRun ? "planned" : "changed"
            session.write(output.choose(text, result: result, ["feature": .string(name), "level": .integer(level)]))
        }
    }
}
