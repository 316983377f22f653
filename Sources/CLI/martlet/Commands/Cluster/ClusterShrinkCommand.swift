import Admin
import ArgumentParsing
import CommandSession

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
                Example("show what would be copied to broker 1", "martlet cluster shrink --to 1 --dry-run"),
                Example("keep only broker 1", "martlet cluster shrink --to 1"),
            ], seeAlso: ["martlet cluster grow", "martlet cluster drain"])
    }

    @Option(valueName: "NODE", help: "The broker that stays, by its node.id.")
    var to: Int32
    @OptionGroup var plan: PlanOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            session.call(session.admin.cluster.layout) { shrink($0, session) }
        }
    }

    private func shrink(_ layout: ClusterLayout, _ session: ClusterSession) {
        guard layout.active.contains(where: { $0.id == to }) else {
            return session.refuse("there is no running broker \(to)", "'martlet cluster brokers' shows all.")
        }
        let others = layout.brokers.filter { $0.id != to }
        let running = others.filter { !$0.isFenced }.map { "\($0.id)" }.joined(separator: ", ")
        let elsewhere = layout.partitions.filter { $0.value.replicas != [to] || $0.value.isMoving }.keys
        if !elsewhere.isEmpty {
            var moves = ReassignmentPlan(layout)
            for partition in elsewhere { moves.place(partition, on: [to]) }
            return ReassignmentRun.run(
                moves, session, options: plan,
                conclusion: "broker \(to) has all partitions. Stop the other brokers, then run the command again")
        }
        guard running.isEmpty else {
            return session.refuse("other brokers still run: \(running)", "Stop them, then run the command again.")
        }
        if plan.dryRun {
            session.write("no partition has to move: broker \(to) can be alone\n")
            return session.finish()
        }
        remove(others.map(\.id)[...], session)
    }

    private func remove(_ brokers: ArraySlice<Int32>, _ session: ClusterSession) {
        guard let broker = brokers.first else { return leaveEtcd(session) }
        session.call({ session.admin.cluster.unregisterBroker(broker, completion: $0) }) {
            session.write("removed broker \(broker)\n")
            remove(brokers.dropFirst(), session)
        }
    }

    private func leaveEtcd(_ session: ClusterSession) {
        // Nobody could create topics otherwise.
        let factor = SettingOverride(name: "default.replication.factor", value: "1")
        let store = SettingOverride(name: "martlet.metadata.store", value: nil)
        session.call({ session.admin.settings.alter(of: .brokerDefaults, [factor], completion: $0) }) {
            session.call({ session.admin.settings.alter(of: .broker(to), [store], completion: $0) }) {
                session.write(
                    """
                    broker \(to) is alone now: its metadata is in its own log directory, and it needs no etcd
                    If its configuration has martlet.metadata.store, remove that line.

                    """)
                session.finish()
            }
        }
    }
}
