import MartletAdminCore
import MartletArgumentParsing
import MartletBytes
import MartletCommandSession
import MartletKafkaMessages
import MartletMetadata
import MartletPlainText
import MartletServerAdmin

/// Reads a cluster's layout, makes a plan for it, and has a `ReassignmentRun` carry that out.
///
/// Topics may grow with their cluster meanwhile, and the result must not depend on that:
///
/// * Partitions whose brokers a person has named get no further replicas. Those that need no move are confirmed first.
/// * A plan that keeps the numbers of replicas is made again if they have changed.
struct ReassignmentPlanning {
    let options: PlanOptions
    /// Printed when everything is done, or if there is nothing to do.
    let conclusion: String
    /// Whether all partitions get their preferred leaders, and not only those that move.
    var electsAll = false
    /// Whether `makePlan` is given the plan of the cluster's balancer, if it has one.
    var usesBalancer = false
    /// Whether a partition that is moving already belongs to this command.
    var follows: (TopicPartition) -> Bool = { _ in true }
    let makePlan: (inout ReassignmentPlan, DescribeBalancerResponse?) throws -> Void

    /// Runs the whole command.
    func run(_ connection: ClusterOptions) throws {
        try ClusterSession.run(connection) { session in
            session.call(session.admin.cluster.formatLevel) { level in
                plan(in: session, at: level, confirms: options.confirmsReplicas(at: level))
            }
        }
    }

    private func plan(in session: ClusterSession, at level: FormatLevel, confirms: Bool) {
        read(session) { layout, balancer in
            var plan = ReassignmentPlan(layout)
            do {
                try makePlan(&plan, balancer)
            } catch let error as ReassignmentPlan.Impossible {
                return session.refuse(error.reason, error.advice)
            } catch {
                return session.refuse("\(error)", nil)
            }
            guard confirms else { return carryOut(plan, in: session, at: level) }
            session.confirm(plan, planAgain: { self.plan(in: session, at: level, confirms: false) }) {
                carryOut(plan, in: session, at: level)
            }
        }
    }

    private func read(
        _ session: ClusterSession, completion: @escaping (ClusterLayout, DescribeBalancerResponse?) -> Void
    ) {
        session.call(session.admin.cluster.layout) { layout in
            guard usesBalancer else { return completion(layout, nil) }
            session.call(BalancerAdmin(client: session.client).describe) { completion(layout, $0) }
        }
    }

    private func carryOut(_ plan: ReassignmentPlan, in session: ClusterSession, at level: FormatLevel) {
        warnOfFewReplicas(plan, session) {
            ReassignmentRun.run(
                plan, session, at: level, options: options, conclusion: conclusion, electsAll: electsAll,
                follows: follows, planAgain: { self.plan(in: session, at: level, confirms: false) })
        }
    }

    private func warnOfFewReplicas(
        _ plan: ReassignmentPlan, _ session: ClusterSession, completion: @escaping () -> Void
    ) {
        session.admin.reassignments.shortages(after: plan) { shortages in
            for shortage in shortages {
                session.terminal.writeError(
                    """
                    \(session.terminal.errorStyle.yellow("warning")): topic \(shortage.topic) keeps \
                    \(counted(shortage.replicaCount, "replica")), fewer than its min.insync.replicas=\(shortage.minimum): \
                    its records will have fewer replicas than that

                    """)
            }
            completion()
        }
    }
}

extension ClusterSession {
    /// Confirms the replicas of the partitions that a plan leaves where they are.
    ///
    /// - Parameters:
    ///   - planAgain: is called if that may have changed the layout.
    ///   - proceed: is called otherwise.
    func confirm(_ plan: ReassignmentPlan, planAgain: @escaping () -> Void, proceed: @escaping () -> Void) {
        let confirmed = orFail { (wasRequested: Bool) in wasRequested ? planAgain() : proceed() }
        admin.reassignments.confirm(plan, completion: confirmed)
    }
}
