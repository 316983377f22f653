import MartletBrokerCore
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletMirrorController
import MartletMirroring

/// The callbacks that the `MirrorReconciler` of a dry run calls, once, instead of storing something or continuing.
struct MirrorDryRun {
    /// The mirror would change its own settings, and begin again.
    let wouldAlter: (MirrorCommand) -> Void
    let ended: (MirrorStatus) -> Void
}

/// Predicts what a new mirror would do. Its first round runs on the code of a real one, so that the two cannot differ.
final class MirrorDryRuns {
    /// How many dry runs may be under way. Each has the source's schemas in memory.
    private static let maximumRunning = 4

    private unowned let supervisor: MirrorSupervisor
    private var running: [Int: MirrorReconciler] = [:]
    private var lastID = 0

    init(_ supervisor: MirrorSupervisor) { self.supervisor = supervisor }

    /// Runs the first round of the mirror that the command would create.
    ///
    /// The response has the mirror's status, with a `problem` if the mirror would be refused or could not begin.
    func begin(_ command: MirrorCommand, completion: @escaping (ManageMirrorsResponse) -> Void) {
        var creation = command
        creation.action = MirrorAction.create.rawValue
        supervisor.manager.controllerChannel.decide { [creation] controller, _ in
            // The decision's records are dropped, so nothing is created.
            ControllerResult(reply: controller.changeMirror(creation).reply)
        } completion: { [weak self] reply in
            guard let self, !supervisor.manager.hasEnded else { return }
            if let reply, let refusal = reply {
                let status = MirrorStatus(problem: refusal.message ?? "\(refusal.code)")
                completion(ManageMirrorsResponse(mirrors: [status]))
            } else {
                run(command, over: [:], completion: completion)
            }
        }
    }

    /// Starts a reconciler with the settings that the command makes of `texts`.
    private func run(
        _ command: MirrorCommand, over texts: [String: String], completion: @escaping (ManageMirrorsResponse) -> Void
    ) {
        guard running.count < Self.maximumRunning else {
            let refusal = ControllerError(.policyViolation, "Other dry runs are under way: try again later.")
            return completion(ManageMirrorsResponse(refusal))
        }
        let settings: MirrorSettings
        do {
            settings = try command.applied(to: texts)
        } catch {
            return completion(ManageMirrorsResponse(error))
        }
        lastID += 1
        let id = lastID
        let dryRun = MirrorDryRun(
            wouldAlter: { [unowned self] change in
                running.removeValue(forKey: id)?.end()
                run(change, over: settings.texts, completion: completion)
            },
            ended: { [unowned self] status in
                running.removeValue(forKey: id)?.end()
                completion(ManageMirrorsResponse(mirrors: [status]))
            })
        running[id] = MirrorReconciler(name: command.name, settings: settings, supervisor: supervisor, dryRun: dryRun)
    }

    func end() {
        for reconciler in running.values { reconciler.end() }
        running = [:]
    }
}
