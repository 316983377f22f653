import MartletBrokerCore
import MartletBytes
import MartletEtcdGateway
import MartletEtcdStore
import MartletFiles
import MartletLogging
import MartletMetadata
import MartletRuntime

/// Finishes, at the next start, a return of the metadata from etcd that was interrupted.
struct InterruptedMigrationFromEtcd {
    let context: BrokerContext
    let loop: EventLoop
    let jobs: PoolJobs

    /// Waits until etcd responds, if it is needed.
    ///
    /// - Parameter completion: runs when the log directories say where the metadata is.
    func finish(completion: @escaping (StartupError?) -> Void) {
        do {
            guard let returning = try ReturningLog.find(context) else { return completion(nil) }
            guard let store = try returning.formerStore() else { return settle(returning, isGone: false, completion) }
            let settings = try context.clusterSettings(recorded: store)
            let removal = LogRemoval(
                try settings.makeClient(loop), timers: EventLoopTimers(loop), random: ProcessRandomNumberGenerator(),
                prefix: settings.address.prefix, clusterID: context.formattedClusterID ?? "")
            let notices = ClusterNotices(context.status, address: "\(settings.address.name)")
            removal.onAvailability = { notices.handle($0.map { .unavailable($0) } ?? .availableAgain) }
            removal.hasLog { settle(returning, isGone: !$0, completion) }
        } catch {
            completion(failure(error))
        }
    }

    private func settle(_ returning: ReturningLog, isGone: Bool, _ completion: @escaping (StartupError?) -> Void) {
        jobs.run({
            Result { () throws(FileError) in try isGone ? returning.settle() : returning.discard() }
        }) { settled in
            if case .failure(let error) = settled { return completion(failure(error)) }
            if isGone { Logger(label: "cluster").info("the metadata is back from etcd: this broker is alone") }
            completion(nil)
        }
    }

    private func failure(_ error: any Error) -> StartupError {
        StartupError(.environment, "the return of the metadata from etcd cannot be finished: \(error)")
    }
}
