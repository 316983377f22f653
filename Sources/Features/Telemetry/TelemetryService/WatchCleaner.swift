import MartletBrokerCore
import MartletBytes
import MartletClientTelemetry
import MartletController
import MartletKafkaMessages
import MartletMetadata
import MartletRuntime

/// Removes the watches that have ended from the metadata. They have no effect any more, but would pile up.
///
/// Every broker has a timer while there are watches, and only the controller acts on it. So another broker takes over
/// if the controller dies, and a removal that was not stored is repeated.
final class WatchCleaner {
    private static let interval = Interval.seconds(5)

    private let view: ClusterView
    private let loop: EventLoop
    private let controllerChannel: ControllerChannel
    private var watches: [ClientWatch] = []
    private var isScheduled = false

    init(shard: ShardContext) {
        view = shard.view
        loop = shard.loop
        controllerChannel = shard.controllerChannel
    }

    func watchesChanged(to watches: [ClientWatch]) {
        self.watches = watches
        schedule()
    }

    private func schedule() {
        guard !isScheduled, !watches.isEmpty else { return }
        isScheduled = true
        loop.schedule(after: Self.interval) { [self] in
            removeEndedWatches { [self] in
                isScheduled = false
                schedule()
            }
        }
    }

    private func removeEndedWatches(completion: @escaping () -> Void) {
        let ended = watches.filter { $0.endMs <= loop.wallTime.timestamp }
        let isController = !view.image.isShared || view.image.controllerID == view.nodeID
        guard isController, !ended.isEmpty else { return completion() }
        let request = IncrementalAlterConfigsRequest(resources: ended.map(\.removal))
        controllerChannel.decide(within: nil) { controller, _, _ in
            controller.incrementalAlterConfigs(request, loggers: { _ in })
        } completion: { _ in
            completion()
        }
    }
}
