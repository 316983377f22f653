import MartletArgumentParsing

struct ClusterCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "cluster", abstract: "Show the cluster, and move partitions between its brokers",
            discussion: """
                The commands that move partitions print their plan first, and do nothing else with --dry-run. The brokers \
                replicate the records while clients go on writing and reading. If such a command is interrupted, the \
                brokers go on: run it again to see the progress, or 'martlet cluster cancel' to stop them.
                """,
            examples: [
                Example("show brokers, features and log directories", "martlet cluster"),
                Example("show which brokers are dead or lag behind", "martlet cluster brokers"),
                Example("give a topic replicas on three brokers", "martlet cluster move orders --to 1,2,3"),
                Example("use a new broker", "martlet cluster balance"),
                Example("show what would move to empty broker 4", "martlet cluster drain 4 --dry-run"),
            ],
            subcommands: [
                ClusterDescribeCommand.self, ClusterBrokersCommand.self, ClusterCanStopCommand.self,
                ClusterClientsCommand.self,
                ClusterVerifyCommand.self,
                ClusterMoveCommand.self, ClusterDrainCommand.self,
                ClusterBalanceCommand.self, ClusterMaintenanceCommand.self, ClusterDemoteCommand.self,
                ClusterCancelCommand.self,
                ClusterRemoveCommand.self, ClusterSetFeaturesCommand.self,
                ClusterGrowCommand.self, ClusterShrinkCommand.self, ClusterExportCommand.self,
                ClusterRecoverCommand.self, ClusterInitCommand.self, ClusterFinishCommand.self,
            ], defaultSubcommand: ClusterDescribeCommand.self, seeAlso: ["martlet topic describe", "martlet doctor"])
    }
}
