import MartletBrokerCore
import MartletBytes
import MartletKafkaMessages
import MartletLogStorage
import MartletMetadata
import MartletPartitions
import MartletRemoteStorage
import MartletRuntime

extension RemoteStorageService {
    typealias RestoreProgress = RestoreTopicResponse.TopicRestoreProgress

    /// Gathers from the shards and the worker how far this broker has come with a restored topic.
    func describeRestore(of topic: TopicImage, completion: @escaping (RestoreProgress) -> Void) {
        let image = view.image
        var progress = RestoreProgress(
            hasPositions: !image.remote.awaitsPositions(topic.id), isServing: !image.remote.isRestoring(topic.id),
            size: topic.partitionKeys.reduce(0) { $0 &+ image.remote[$1].downloadSize })
        for (index, state) in topic.partitions.enumerated() {
            let expected = state.replicas.filter { image.isActive($0) && image.brokers[$0]?.demotion == nil }
            progress.laggingReplicas += Int32(expected.count { !state.inSyncReplicas.contains($0) })
            if state.leader == .none, progress.problems.isEmpty {
                progress.problems = ["\(topic.name)-\(index) has no leader"]
            }
        }
        peers.callAll { service in
            service.progressOfLeaders(in: topic)
        } completion: { [self] (shards: [RestoreProgress]) in
            progress.downloadedSize = shards.reduce(0) { $0 &+ $1.downloadedSize }
            progress.problems += shards.flatMap(\.problems)
            callWorker { worker, reply in
                reply([worker.topicRestores.problems[topic.id]].compactMap { $0 })
            } completion: { (problems: [String]?) in
                progress.problems += problems ?? []
                completion(progress)
            }
        }
    }

    private func progressOfLeaders(in topic: TopicImage) -> RestoreProgress {
        var progress = RestoreProgress()
        for key in topic.partitionKeys {
            guard let hosted = topics.hosted(key.topicID, key.partition), hosted.recovery.isActive else { continue }
            progress.downloadedSize += min(hosted.log.size, view.image.remote[key].downloadSize)
            if let failure = recoveries.failures[key], progress.problems.isEmpty { progress.problems = [failure] }
        }
        return progress
    }
}

extension RemotePointer {
    /// The bytes that an empty leader has to download.
    var downloadSize: Int64 { isTiered ? 0 : size }
}
