import Admin
import ArgumentParsing
import CommandSession

struct ClusterBalanceCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "balance", abstract: "Give all running brokers as many partitions, and let them lead as many",
            discussion: """
                Use it when a broker has joined the cluster, because existing partitions stay where they are. Each broker \
                gets its share of every topic. Small partitions move first, and none is left on fewer racks than before.
                """,
            examples: [
                Example("show what would move", "martlet cluster balance --dry-run"),
                Example("use a new broker", "martlet cluster balance"),
            ], seeAlso: ["martlet cluster brokers", "martlet cluster move"])
    }

    @OptionGroup var plan: PlanOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ReassignmentRun.run(
            connection, options: plan, conclusion: "the brokers are balanced", electsAll: true,
            follows: { _ in true }
        ) { plan in plan.balance() }
    }
}
