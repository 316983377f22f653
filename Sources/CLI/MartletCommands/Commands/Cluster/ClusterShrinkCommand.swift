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
            session.call(session.admin.cluster.formatLevel) { level in
                shrink(in: session, at: level, confirms: plan.confirmsReplicas(at: level))
            }
        }
    }

    /// - Parameter confirms: whether to keep the partitions that are only on the staying broker from growing to the others.
    private func shrink(in session: ClusterSession, at level: FormatLevel, confirms: Bool) {
        session.call(session.admin.cluster.layout) { layout in
            let step = ShrinkStep(layout, keeping: to)
            guard confirms, step.leavesOthersRunning else { return take(step, in: session, at: level) }
            let staying = ReassignmentPlan(layout, keepingOnly: to)
            session.confirm(staying, planAgain: { shrink(in: session, at: level, confirms: false) }) {
                take(step, in: session, at: level)
            }
        }
    }

    private func take(_ step: ShrinkStep, in session: ClusterSession, at level: FormatLevel) {
        switch step {
        case .brokerNotRunning:
            session.refuse("there is no running broker \(to)", "'martlet cluster brokers' shows all.")
        case .brokerDemoted:
            session.refuse(
                "broker \(to) is demoted, so its replicas cannot get in sync",
                "Keep another broker, or end the demotion: \(session.hint("martlet cluster demote \(to) --undo"))")
        case .movePartitions(let moves):
            ReassignmentRun.run(
                moves, session, at: level, options: plan,
                conclusion: "broker \(to) has all partitions. Stop the other brokers, then run the command again",
                planAgain: { shrink(in: session, at: level, confirms: false) })
        case .stopBrokers(let brokers):
            let running = brokers.map { "\($0)" }.joined(separator: ", ")
            session.refuse("other brokers still run: \(running)", "Stop them, then run the command again.")
        case .removeBrokers where plan.dryRun:
            session.write(
                plan.output.choose(
                    "no partition has to move: broker \(to) can be alone\n", result: "planned", ["broker": .integer(to)]
                ))
            session.finish()
        case .removeBrokers(let brokers): remove(brokers, session)
        }
    }

    private func remove(_ brokers: [Int32], _ session: ClusterSession) {
        let shrunk = session.orFail { (_: Void) in
            session.write(
                plan.output.choose(
                    """
                    broker \(to) is alone now: its metadata is in its own log directory, and it needs no etcd
                    If its configuration has martlet.metadata.store, remove that line.

                    """, result: "shrunk", ["broker": .integer(to)]))
            session.finish()
        }
        session.admin.cluster.shrink(
            to: to, removing: brokers,
            report: {
                session.write(plan.output.choose("removed broker \($0)\n", result: "removed", ["broker": .integer($0)]))
            }, completion: shrunk)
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
