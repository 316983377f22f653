import BrokerCore
import Controller
import KafkaMessages
import KafkaProtocol
import Mirroring

/// The callbacks that the `MirrorReconciler` of a dry run calls, once, instead of storing something or continuing.
struct MirrorDryRun {
    /// The mirror would change its own settings, and begin again.
    let wouldAlter: (MirrorCommand) -> Void
    let ended: (MirrorStatus) -> Void
}

/// Predicts what a new mirror would do. Its first round runs on the code of a real one, so that the two cannot differ.
final class MirrorDryRuns {
    /// Each has the source's schemas in memory.
    private static let maximumRunning = 4

    private unowned let supervisor: MirrorSupervisor
    private var running: [Int: MirrorReconciler] = [:]
    private var count = 0

    init(_ supervisor: MirrorSupervisor) { self.supervisor = supervisor }

    /// The response has the mirror's status, with a `problem` if the mirror would be refused or could not begin.
    func begin(_ command: MirrorCommand, then: @escaping (ManageMirrorsResponse) -> Void) {
        var creation = command
        creation.action = MirrorAction.create.rawValue
        supervisor.manager.controllerChannel.decide { [creation] controller, _ in
            ControllerResult(reply: controller.changeMirror(creation).reply)
        } then: { [weak self] refusal, _ in
            guard let self, !supervisor.manager.hasEnded else { return }
            guard case let refusal?? = refusal else { return run(command, over: [:], then: then) }
            var status = MirrorStatus()
            status.problem = refusal.message ?? "\(refusal.code)"
            then(MirrorDryRuns.response(status))
        }
    }

    private static func response(_ status: MirrorStatus) -> ManageMirrorsResponse {
        var response = ManageMirrorsResponse()
        response.mirrors = [status]
        return response
    }

    /// - Parameter texts: the settings that the command changes.
    private func run(
        _ command: MirrorCommand, over texts: [String: String], then: @escaping (ManageMirrorsResponse) -> Void
    ) {
        guard running.count < MirrorDryRuns.maximumRunning else {
            return then(
                ManageMirrorsResponse(
                    ControllerError(.policyViolation, "Other dry runs are under way: try again later.")))
        }
        let settings: MirrorSettings
        do { settings = try command.applied(to: texts) } catch { return then(ManageMirrorsResponse(error)) }
        count += 1
        let number = count
        let dryRun = MirrorDryRun { [unowned self] change in
            running.removeValue(forKey: number)?.end()
            run(change, over: settings.texts, then: then)
        } ended: { [unowned self] status in
            running.removeValue(forKey: number)?.end()
            then(MirrorDryRuns.response(status))
        }
        running[number] = MirrorReconciler(command.name, settings, supervisor, dryRun: dryRun)
    }

    func end() {
        for reconciler in running.values { reconciler.end() }
        running = [:]
    }
}
