import Admin
import BrokerCore
import Controller
import KafkaClientCore
import KafkaMessages
import Metadata
import Mirroring
import RegistryProtocol
import RegistryService
import Runtime
import SchemaRegistry
import ServerAdmin
import TextFormats

/// The step of a reconciler's round that brings the source's schemas into this cluster's registry.
final class SchemaMirror {
    struct Outcome {
        var count = 0
        var remark: String?
        var problem: String?
        /// In a dry run: the features that would not work in the target registry.
        var limitations: [String] = []
    }

    /// All that the last comparison depended on.
    private struct Compared: Equatable {
        let sourceRevision: Int64
        let targetOffset: Int64
        let topics: [String]
        let promoted: [String]
    }

    /// Called for each change of the registry.
    var changed: RegistryServer.Changed = { _, _ in }
    private let name: String
    private let settings: MirrorSettings
    private let client: Client
    private let source: any SchemaSource
    private unowned let manager: MirrorManager
    /// The last comparison that left nothing to write.
    private var last: (compared: Compared, conflict: String?)?
    private var hasEnded = false
    /// Set for a dry run, in which nothing is stored.
    var dryRun: MirrorDryRun?

    /// nil if the mirror includes no schemas.
    init?(_ name: String, _ settings: MirrorSettings, _ client: Client, _ manager: MirrorManager) {
        let context = manager.view.context
        switch settings.schemas {
        case .none: return nil
        case .topic: source = SchemasTopicSource(client, on: manager.loop, manager.schemas.workers)
        case .registry(let url):
            source = SchemasRESTSource(url, settings, on: manager.loop, manager.schemas.workers, context.pool)
        }
        (self.name, self.settings, self.client, self.manager) = (name, settings, client, manager)
    }

    private var workers: RegistryWorkers { manager.schemas.workers }

    func end() {
        hasEnded = true
        source.close()
    }

    /// - Parameter topics: the mirrored topics that exist or are about to be made, by their names here.
    func mirror(for topics: [String], isThorough: Bool, then: @escaping (Outcome) -> Void) {
        source.read(isThorough: isThorough) { [self] found in
            guard !hasEnded else { return }
            switch found {
            case .absent(let remark): then(Outcome(remark: remark))
            case .failed(let reason): then(Outcome(problem: "schemas cannot be read: \(reason)"))
            case .read(let image, _) where image.schemaCount == 0:
                then(
                    Outcome(remark: image.skippedRecords == 0 ? nil : "no record of the source's _schemas can be read"))
            case .read(let image, let revision):
                let then = dryRun == nil ? then : addingLimitations(of: image, to: then)
                let skipped = image.skippedRecords
                let remark = skipped == 0 ? nil : "damaged records of the source's _schemas were skipped: \(skipped)"
                let finish = { (problem: String?) in
                    then(
                        Outcome(
                            count: image.schemaCount, remark: remark,
                            problem: problem.map { "schemas cannot be mirrored: \($0)" }))
                }
                checkOrigins(failed: finish) { [self] in
                    compare(image, revision, topics, mirrorsThisCluster: $0, then: finish)
                }
            }
        }
    }

    /// Two registries that mirror each other unchanged would undo each other's changes. So a mirror stores its origins
    /// before its first schema, and requests the source's after it has read the source's schemas.
    ///
    /// - Parameter then: receives whether the source's registry is a mirror of this cluster's.
    private func checkOrigins(failed: @escaping (String?) -> Void, then: @escaping (Bool) -> Void) {
        guard settings.schemaContext ?? "." == "." else { return then(false) }
        client.admin.survey.registryOrigins { [self] result in
            guard !hasEnded else { return }
            let origins: Origins
            do { origins = try result.get() } catch { return failed("\(error)") }
            let mirrorsThisCluster = origins.contains(manager.view.clusterID)
            guard settings.schemaContext != nil else { return then(mirrorsThisCluster) }
            guard !mirrorsThisCluster else {
                return failed(
                    "the source mirrors this cluster's schemas as they are, and each mirror would undo the other cluster's changes; "
                        + "--schema-context NAME keeps the source's schemas apart")
            }
            guard dryRun == nil, manager.view.image.mirrors.schemaOrigins[name] != origins.text else {
                return then(false)
            }
            manager.controllerChannel.decide { [name] controller, _ in
                controller.note(schemaOrigins: origins, of: name)
            } then: { [self] stored, _ in
                guard !hasEnded else { return }
                if stored == nil { failed("the metadata cannot be changed") } else { then(false) }
            }
        }
    }

    private func compare(
        _ image: RegistryImage, _ revision: Int64, _ topics: [String], mirrorsThisCluster: Bool,
        then: @escaping (String?) -> Void
    ) {
        let reader = manager.schemas.registry.reader
        reader.catchUp(within: .seconds(8)) { [self] isCurrent in
            guard !hasEnded else { return }
            guard isCurrent, let target = reader.replay else {
                return then("this cluster's _schemas cannot be read: \(reader.obstacle ?? "it is being loaded")")
            }
            guard let context = settings.schemaContext else {
                return chooseContext(image, target.image, mirrorsThisCluster: mirrorsThisCluster, then: then)
            }
            let promoted = manager.view.image.mirroredTopics(of: name).filter(\.mirrored.isPromoted).map(\.topic.name)
            let compared = Compared(
                sourceRevision: revision, targetOffset: target.nextOffset, topics: topics, promoted: promoted)
            if let last, last.compared == compared { return then(last.conflict) }
            workers.run(on: manager.loop) { [selection = settings.topics] in
                Result { () throws(RegistryError) in
                    try RegistryMirror(of: image, into: context, topicName: selection.nameInSubjects)
                        .requests(for: target.image, topics: topics, promoted: promoted)
                }
            } then: { [self] result in
                switch result {
                case .success(let requests):
                    last = requests.isEmpty ? (compared, nil) : nil
                    write(requests[...], then: then)
                case .failure(let conflict):
                    last = (compared, conflict.message)
                    then(conflict.message)
                }
            }
        }
    }

    /// The choice is stored before the first schema. The changed settings end this reconciler, and the next one goes on.
    private func chooseContext(
        _ image: RegistryImage, _ target: RegistryImage, mirrorsThisCluster: Bool, then: @escaping (String?) -> Void
    ) {
        workers.run(on: manager.loop) {
            !mirrorsThisCluster && RegistryMirror.fitsAsItIs(image, into: target)
        } then: { [self] fits in
            guard !hasEnded else { return }
            let choice = MirrorCommand(
                .alter, name, settings: [MirrorSettings.Key.schemaContext.rawValue: fits ? "." : "." + name])
            if let dryRun { return dryRun.wouldAlter(choice) }
            manager.controllerChannel.decide { controller, _ in
                controller.changeMirror(choice)
            } then: { refusal, _ in
                then("their context cannot be noted: \(refusal??.message ?? "the metadata cannot be changed")")
            }
        }
    }

    private func addingLimitations(of image: RegistryImage, to then: @escaping (Outcome) -> Void) -> (Outcome) -> Void {
        { [self] outcome in
            workers.run(on: manager.loop) {
                image.mirroringLimitations()
            } then: { limitations in
                var outcome = outcome
                outcome.limitations = limitations
                then(outcome)
            }
        }
    }

    private func write(_ requests: ArraySlice<RegistryRequest>, then: @escaping (String?) -> Void) {
        guard !hasEnded, dryRun == nil, let request = requests.first else { return then(nil) }
        guard let operation = try? RegistryOperation(request) else { preconditionFailure("a route serves a copy") }
        manager.schemas.registry.serve(operation, changed: changed) { [self] response in
            if response.isSuccess { return write(requests.dropFirst(), then: then) }
            then((try? JSON(response.body))?["message"]?.stringValue ?? "status \(response.status)")
        }
    }
}
