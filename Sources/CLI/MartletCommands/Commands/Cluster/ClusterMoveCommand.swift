import MartletAdminCore
import MartletArgumentParsing
import MartletBytes
import MartletCommandSession

struct ClusterMoveCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "move", abstract: "Move topics or partitions to named brokers",
            discussion: """
                Each partition gets a replica on each of the named brokers, and none elsewhere. So this command also changes \
                the number of replicas. The brokers of a topic take turns in leading its partitions. For named partitions, \
                the first broker is the preferred leader.
                """,
            examples: [
                Example("give a topic three replicas", "martlet cluster move orders --to 1,2,3"),
                Example(
                    "replicate at most 50 MiB in a second", "martlet cluster move orders --to 1,2,3 --throttle 50M"),
                Example("move two partitions, with broker 4 as leader", "martlet cluster move orders:0,5 --to 4,2,3"),
            ], seeAlso: ["martlet cluster balance", "martlet topic describe"])
    }

    @Argument(isRequired: true, valueName: "TOPIC[:N,…]", kind: .topic, help: "Topics, or some partitions of them.")
    var topics: [PartitionSelection]
    @Option(valueName: "NODE,…", help: "The brokers, by their node.id.")
    var to: BrokersArgument
    @OptionGroup var plan: PlanOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        let names = topics.map(\.argumentText).joined(separator: ", ")
        let verb = topics.count == 1 ? "is" : "are"
        let planning = ReassignmentPlanning(
            options: plan, conclusion: "\(names) \(verb) on \(to.argumentText)",
            follows: { partition in topics.contains { !$0.chosen(from: [partition]).isEmpty } },
            makePlan: { plan, _ in try plan.move(topics, to: to.ids) })
        try planning.run(connection)
    }
}

/// Different brokers, separated by commas: `1,2,3`.
struct BrokersArgument: ExpressibleByArgument, Equatable {
    let ids: [Int32]

    init(argument: String) throws(InvalidArgument) {
        let ids = argument.split(separator: ",", omittingEmptySubsequences: false).map { Int32($0) ?? -1 }
        guard ids.allSatisfy({ $0 >= 0 }) else { throw InvalidArgument("must be ids of brokers such as 1,2,3") }
        guard Set(ids).count == ids.count else { throw InvalidArgument("names a broker twice") }
        self.ids = ids
    }

    var argumentText: String { ids.map { "\($0)" }.joined(separator: ",") }
}
