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
                'martlet cluster describe' lists the features with their levels. A level can be raised once all brokers support \
                it, and brokers that do not support it cannot join afterwards. martlet.format.version rises by itself unless \
                a broker has martlet.format.hold, and cannot be lowered.
                """,
            examples: [
                Example(
                    "finish an upgrade that was held back", "martlet cluster set-features martlet.format.version=8"),
                Example("the levels of Kafka 4.4", "martlet cluster set-features metadata.version=33 share.version=2"),
                Example(
                    "back to those of Kafka 4.3",
                    "martlet cluster set-features --downgrade metadata.version=30 share.version=1"),
            ], seeAlso: ["martlet cluster describe"])
    }

    @Argument(isRequired: true, valueName: "FEATURE=LEVEL", help: "A feature and its new level. Level 0 turns it off.")
    var assignments: [KeyValueArgument]
    @Flag(help: "Lower the levels instead of raising them.")
    var downgrade = false
    @Flag(help: "Have the brokers check the levels, and change nothing.")
    var dryRun = false
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        let levels = try parseLevels()
        try ClusterSession.run(connection) { session in
            try session.call {
                session.admin.cluster.updateFeatures(
                    to: levels, isDowngrade: downgrade, validateOnly: dryRun, completion: $0)
            }
            report(levels, session: session)
        }
    }

    private func parseLevels() throws -> [String: Int16] {
        var levels: [String: Int16] = [:]
        for assignment in assignments {
            guard let level = Int16(assignment.value), level >= 0 else {
                let text = assignment.argumentText.onOneLine
                throw ValidationError("'\(text)' is not FEATURE=LEVEL, as in share.version=2")
            }
            let feature = assignment.key
            guard levels[feature] == nil else { throw ValidationError("\(feature.onOneLine) is named twice") }
            levels[feature] = level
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
