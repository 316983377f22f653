import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletMetadata
import MartletServerAdmin
import MartletTextFormats

struct ClusterShrinkCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "shrink", abstract: "Turn a cluster into a single broker, which needs no etcd",
            discussion: """
                Run it twice. The first time it moves all partitions to the broker that stays. Stop the other brokers then. The \
                second time it removes them from the cluster, and moves the metadata from etcd into the broker's own log \
                directory. Clients go on meanwhile.
                """,
            examples: [
                Example("show what would move to broker 1", "martlet cluster shrink --to 1 --dry-run"),
                Example("keep only broker 1", "martlet cluster shrink --to 1"),
            ], seeAlso: ["martlet cluster grow", "martlet cluster drain"])
    }

    @Option(valueName: "NODE", help: "The broker that stays, by its node.id.")
    var to: Int32
    @OptionGroup var plan: PlanOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            let level = try session.call(session.admin.cluster.formatLevel)
            var step = try findStep(in: session, confirms: plan.confirmsReplicas(at: level))
            while true {
                let ending = try take(step, in: session, at: level)
                if ending == .done { return }
                step = try findStep(in: session, confirms: false)
            }
        }
    }

    /// - Parameter confirms: whether to keep the partitions that are only on the staying broker from growing to the others.
    private func findStep(in session: ClusterSession, confirms: Bool) throws -> ShrinkStep {
        let layout = try session.call(session.admin.cluster.layout)
        let step = ShrinkStep(layout, keeping: to)
        guard confirms, step.leavesOthersRunning else { return step }
        let mayHaveChanged = try session.confirm(ReassignmentPlan(layout, keepingOnly: to))
        guard mayHaveChanged else { return step }
        return ShrinkStep(try session.call(session.admin.cluster.layout), keeping: to)
    }

    private func take(_ step: ShrinkStep, in session: ClusterSession, at level: FormatLevel) throws
        -> ReassignmentRun.Ending
    {
        switch step {
        case .brokerNotRunning:
            throw CommandFailure("there is no running broker \(to)", advice: "'martlet cluster brokers' shows all.")
        case .brokerDemoted:
            throw CommandFailure(
                "broker \(to) is demoted, so its replicas cannot get in sync",
                advice:
                    "Keep another broker, or end the demotion: \(session.hint("martlet cluster demote \(to) --undo"))")
        case .movePartitions(let moves):
            return try ReassignmentRun.run(
                moves, session, at: level, options: plan,
                conclusion: "broker \(to) has all partitions. Stop the other brokers, then run the command again")
        case .stopBrokers(let brokers):
            let running = brokers.map { "\($0)" }.joined(separator: ", ")
            throw CommandFailure(
                "other brokers still run: \(running)", advice: "Stop them, then run the command again.")
        case .removeBrokers where plan.dryRun:
            session.write(
                plan.output.choose(
                    "no partition has to move: broker \(to) can be alone\n", result: "planned", ["broker": .integer(to)]
                ))
        case .removeBrokers(let brokers): try remove(brokers, session)
        }
        return .done
    }

    private func remove(_ brokers: [Int32], _ session: ClusterSession) throws {
        func showRemoval(of broker: Int32) {
            session.write(
                plan.output.choose("removed broker \(broker)\n", result: "removed", ["broker": .integer(broker)]))
        }
        try session.call {
            session.admin.cluster.shrink(to: to, removing: brokers, report: showRemoval, completion: $0)
        }
        session.write(
            plan.output.choose(
                """
                broker \(to) is alone now: its metadata is in its own log directory, and it needs no etcd
                If its configuration has martlet.metadata.store, remove that line.

                """, result: "shrunk", ["broker": .integer(to)]))
    }
}

extension ShrinkStep {
    /// Whether the shrink has begun after this step, while partitions could still grow to other brokers.
    fileprivate var leavesOthersRunning: Bool {
        switch self {
        case .movePartitions, .stopBrokers: true
        case .brokerNotRunning, .brokerDemoted, .removeBrokers: false
        }
    }
}
