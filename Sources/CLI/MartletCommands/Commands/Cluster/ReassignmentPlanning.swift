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
            let level = try session.call(session.admin.cluster.formatLevel)
            var plan = try newPlan(in: session)
            if options.confirmsReplicas(at: level) {
                let mayHaveChanged = try session.confirm(plan)
                if mayHaveChanged { plan = try newPlan(in: session) }
            }
            while true {
                try warnOfFewReplicas(plan, session)
                let ending = try ReassignmentRun.run(
                    plan, session, at: level, options: options, conclusion: conclusion, electsAll: electsAll,
                    follows: follows)
                if ending == .done { return }
                plan = try newPlan(in: session)
            }
        }
    }

    private func newPlan(in session: ClusterSession) throws -> ReassignmentPlan {
        var plan = ReassignmentPlan(try session.call(session.admin.cluster.layout))
        let balancer = usesBalancer ? try session.call(BalancerAdmin(client: session.client).describe) : nil
        do {
            try makePlan(&plan, balancer)
        } catch let error as ReassignmentPlan.Impossible {
            throw CommandFailure(error.reason, advice: error.advice)
        } catch {
            throw CommandFailure("\(error)")
        }
        return plan
    }

    private func warnOfFewReplicas(_ plan: ReassignmentPlan, _ session: ClusterSession) throws {
        let shortages = try session.wait { session.admin.reassignments.shortages(after: plan, completion: $0) }
        for shortage in shortages {
            session.terminal.writeError(
                """
                \(session.terminal.errorStyle.yellow("warning")): topic \(shortage.topic) keeps \
                \(counted(shortage.replicaCount, "replica")), fewer than its min.insync.replicas=\(shortage.minimum): \
                its records will have fewer replicas than that

                """)
        }
    }
}

extension ClusterSession {
    /// Confirms the replicas of the partitions that a plan leaves where they are.
    ///
    /// - Returns: whether that may have changed the layout.
    func confirm(_ plan: ReassignmentPlan) throws -> Bool {
        try call { admin.reassignments.confirm(plan, completion: $0) }
    }
}
