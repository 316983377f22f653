import Admin
import ArgumentParsing
import Bytes
import KafkaClientCore
import KafkaProtocol
import Runtime

/// Shows a plan, lets the brokers carry it out, and follows them until all new replicas are in sync.
final class ReassignmentRun {
    private static let pollInterval = Interval.seconds(1)

    private let session: ClusterSession
    private let plan: ReassignmentPlan
    /// Printed when everything is done.
    private let conclusion: String
    private let progress: ProgressLine
    private let notice: WaitNotice
    /// The partitions that were planned to move, or were moving already.
    private var followed: [TopicPartition: [Int32]] = [:]
    /// Further partitions that get their preferred leaders.
    private let misled: [TopicPartition]
    /// How many bytes per second each broker copies at most; nil for no limit.
    private let bytesPerSecond: Int64?
    /// Removes the limit.
    private var unlimiting: [ReassignmentThrottle.Change] = []
    /// Bytes that have to be copied, by broker and partition.
    private var copies: [Int32: [TopicPartition: Int64]] = [:]
    private var hasFailed = false

    private init(
        _ session: ClusterSession, _ plan: ReassignmentPlan, bytesPerSecond: Int64?, electsAll: Bool, conclusion: String
    ) {
        self.session = session
        self.plan = plan
        self.bytesPerSecond = bytesPerSecond
        misled = electsAll ? plan.after.partitionsWithOtherLeader : []
        self.conclusion = conclusion
        progress = ProgressLine(session: session, verb: "moved")
        notice = WaitNotice(session.terminal)
    }

    /// Reads the cluster's layout, plans, and runs the plan.
    ///
    /// - Parameters:
    ///   - conclusion: printed when everything is done, or if there is nothing to do.
    ///   - electsAll: whether all partitions get their preferred leaders, and not only those that move.
    ///   - follows: whether a partition that is moving already belongs to this command.
    static func run(
        _ connection: ConnectionOptions, options: PlanOptions, conclusion: String, electsAll: Bool = false,
        follows: @escaping (TopicPartition) -> Bool,
        makePlan: @escaping (inout ReassignmentPlan, ClusterSession) throws -> Void
    ) throws {
        try ClusterSession.run(connection) { session in
            ClusterLayout.read(session) { layout in
                var plan = ReassignmentPlan(layout)
                do {
                    try makePlan(&plan, session)
                } catch let error as ReassignmentPlan.Impossible {
                    return session.refuse(error.reason, error.advice)
                } catch {
                    return session.refuse("\(error)", nil)
                }
                warnOfFewReplicas(plan, session) {
                    run(plan, session, options: options, conclusion: conclusion, electsAll: electsAll, follows: follows)
                }
            }
        }
    }

    private static func warnOfFewReplicas(
        _ plan: ReassignmentPlan, _ session: ClusterSession, then: @escaping () -> Void
    ) {
        let reduced = plan.moves.filter { $0.to.count < $0.from.count }.map { ($0.partition.topic, $0.to.count) }
        let remaining = Dictionary(reduced) { min($0, $1) }
        session.readMinimums(of: remaining.keys.sorted()) { minimums in
            for (topic, minimum) in minimums.sorted(by: { $0.key < $1.key }) {
                guard let count = remaining[topic], count < minimum else { continue }
                session.terminal.writeError(
                    """
                    \(session.terminal.errorStyle.yellow("warning")): topic \(topic) keeps \(counted(count, "replica")), \
                    fewer than its min.insync.replicas=\(minimum): its records will have fewer copies than that

                    """)
            }
            then()
        }
    }

    /// Runs a plan, then ends the command.
    static func run(
        _ plan: ReassignmentPlan, _ session: ClusterSession, options: PlanOptions, conclusion: String,
        electsAll: Bool = false, follows: (TopicPartition) -> Bool = { _ in true }
    ) {
        let run = ReassignmentRun(
            session, plan, bytesPerSecond: options.throttle?.bytesPerSecond, electsAll: electsAll,
            conclusion: conclusion)
        run.start(isDryRun: options.dryRun, follows)
    }

    private func start(isDryRun: Bool, _ follows: (TopicPartition) -> Bool) {
        let moves = plan.moves
        if !moves.isEmpty { session.write(plan.text) }
        for (partition, state) in plan.after.partitions where state.isMoving && follows(partition) {
            followed[partition] = state.replicas
        }
        if !misled.isEmpty { session.write("\(counted(misled.count, "partition")) can get the preferred leader\n") }
        if moves.isEmpty, followed.isEmpty, misled.isEmpty {
            session.write("nothing has to move: \(conclusion)\n")
            return session.finish()
        }
        if isDryRun {
            session.terminal.writeError(
                moves.isEmpty && misled.isEmpty
                    ? "\(counted(followed.count, "partition")) \(followed.count == 1 ? "is" : "are") moving already\n"
                    : "nothing was changed; leave out --dry-run to do it\n")
            return session.finish()
        }
        for move in moves { followed[move.partition] = move.to }
        for (partition, replicas) in followed {
            guard let state = plan.before.partitions[partition] else { continue }
            for replica in replicas where !state.inSync.contains(replica) {
                copies[replica, default: [:]][partition] = state.size
            }
        }
        session.onInterrupt = interrupted
        limit { self.request(moves) }
    }

    /// Limits how fast the brokers copy, if that is wanted.
    private func limit(then: @escaping () -> Void) {
        guard let bytesPerSecond, !copies.isEmpty else { return then() }
        let copied = Set(copies.values.flatMap(\.keys)).compactMap { partition in
            plan.before.partitions[partition].map { state in
                let targets = copies.filter { $0.value[partition] != nil }.keys.sorted()
                return (partition, ReassignmentThrottle.Copy(sources: state.inSync.sorted(), targets: targets))
            }
        }
        let limiting = ReassignmentThrottle.set(
            bytesPerSecond, for: Dictionary(uniqueKeysWithValues: copied), running: Set(plan.before.active.map(\.id)))
        unlimiting = ReassignmentThrottle.undo(limiting)
        session.change(limiting[...]) { errors in
            guard let error = errors.first else { return then() }
            self.unlimit { self.session.fail(error) }
        }
    }

    private func unlimit(then: @escaping () -> Void) {
        let changes = unlimiting
        unlimiting = []
        session.change(changes[...]) { errors in
            for error in errors { self.fail(error) }
            then()
        }
    }

    private func request(_ moves: [ReassignmentPlan.Move]) {
        guard !moves.isEmpty else { return poll() }
        let targets = Dictionary(uniqueKeysWithValues: moves.map { ($0.partition, Optional($0.to)) })
        session.ask({ session.client.admin.reassignments.alter(targets, completion: $0) }) { outcomes in
            for (partition, outcome) in outcomes.sorted(by: { $0.key < $1.key }) {
                guard case .failure(let error) = outcome else { continue }
                self.fail(error)
                self.followed[partition] = nil
            }
            self.poll()
        }
    }

    private func fail(_ error: ClientError) {
        hasFailed = true
        progress.clear()
        session.report(error)
    }

    // MARK: Following the brokers

    private func poll() {
        session.client.admin.reassignments.list { result in
            switch result {
            case .failure(let error) where !error.isRetriable: self.session.fail(error)
            case .success(let moving) where self.followed.keys.allSatisfy({ moving[$0] == nil }):
                self.unlimit { self.elect() }
            case .success(let moving): self.explain(moving) { self.show(moving) }
            case .failure: self.pollAgain()
            }
        }
    }

    private func pollAgain() { session.eventLoop.schedule(after: ReassignmentRun.pollInterval) { self.poll() } }

    /// Says what keeps partitions from arriving.
    private func explain(_ moving: [TopicPartition: OngoingReassignment], then: @escaping () -> Void) {
        let waiting = followed.filter { moving[$0.key] != nil }
        session.client.describeCluster(topics: Set(waiting.keys.map(\.topic)).sorted()) { result in
            guard case .success(let cluster) = result else { return then() }
            let dead = Set(waiting.values.joined()).filter { cluster.brokers[$0] == nil }
            var reasons = dead.sorted().map { "broker \($0) is dead" }
            let offline = waiting.keys.filter { cluster.partition($0)?.leader == nil }.sorted()
            if let first = offline.first {
                let command = self.session.hint("martlet topic describe \(first.topic)")
                reasons.append(
                    "there is no leader to copy \(named(offline.map(\.description))) from ('\(command)' says why)")
            }
            self.notice.tell(reasons, clearing: self.progress)
            then()
        }
    }

    private func show(_ moving: [TopicPartition: OngoingReassignment]) {
        guard session.terminal.showsProgress, !copies.isEmpty else { return pollAgain() }
        session.readSizes(of: copies.keys.sorted()[...], [:]) { sizes in
            var (copied, total): (Int64, Int64) = (0, 0)
            for (broker, partitions) in self.copies {
                for (partition, size) in partitions {
                    total += size
                    copied += moving[partition] == nil ? size : min(sizes[broker]?[partition] ?? 0, size)
                }
            }
            let done = self.followed.keys.count { moving[$0] == nil }
            self.progress.show(
                "\(grouped(done)) of \(counted(self.followed.count, "partition")) moved, \(byteCountText(copied)) of "
                    + "\(byteCountText(total)) copied")
            self.pollAgain()
        }
    }

    private func interrupted() {
        progress.clear()
        session.terminal.writeError(
            """
            The brokers go on\(unlimiting.isEmpty ? "" : ", within the limit of --throttle"). Run the same command again to see \
            the progress, or stop them: \(session.hint("martlet cluster cancel"))

            """)
        session.finish(.interrupted)
    }

    // MARK: The end

    /// Lets the preferred replicas lead.
    private func elect() {
        let partitions = Set(followed.keys).union(misled)
        guard !partitions.isEmpty else { return session.finish(.failure) }
        session.ask({
            session.client.admin.reassignments.electPreferredLeaders(of: partitions.sorted(), completion: $0)
        }) { outcomes in
            for (_, outcome) in outcomes.sorted(by: { $0.key < $1.key }) {
                if case .failure(let error) = outcome { self.fail(error) }
            }
            self.check(until: self.session.eventLoop.now + .seconds(3))
        }
    }

    /// A partition does not arrive if somebody has cancelled its move, or has moved it elsewhere.
    ///
    /// - Parameter deadline: until then the broker that answers may just not know of the move yet.
    private func check(until deadline: MonotonicTime) {
        session.ask({ session.client.describeCluster(topics: Set(followed.keys.map(\.topic)).sorted(), completion: $0) }
        ) {
            cluster in
            let elsewhere = self.followed.filter { partition, replicas in
                cluster.partition(partition).map { $0.replicas != replicas } ?? false
            }
            if !elsewhere.isEmpty, self.session.eventLoop.now < deadline {
                self.session.eventLoop.schedule(after: ReassignmentRun.pollInterval) { self.check(until: deadline) }
                return
            }
            self.progress.clear()
            if !elsewhere.isEmpty {
                let names = elsewhere.keys.sorted().prefix(5).map(\.description).joined(separator: ", ")
                return self.session.refuse(
                    "\(counted(elsewhere.count, "partition")) did not arrive: \(names)\(elsewhere.count > 5 ? ", …" : "")",
                    "Somebody has cancelled the move, or has moved them elsewhere.")
            }
            if !self.hasFailed {
                let moved = self.followed.isEmpty ? "" : "moved \(counted(self.followed.count, "partition")): "
                self.session.write("\(moved)\(self.conclusion)\n")
            }
            self.session.finish(self.hasFailed ? .failure : .success)
        }
    }
}

extension ClusterSession {
    /// Prints why the command does nothing, and ends it.
    func refuse(_ reason: String, _ advice: String?) {
        terminal.writeError("\(terminal.errorStyle.red("error")): \(reason)\n")
        if let advice { terminal.writeError("\(advice)\n") }
        finish(.failure)
    }
}
