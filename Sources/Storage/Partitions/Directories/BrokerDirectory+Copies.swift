import MartletBytes
public import MartletFiles
import MartletLogStorage
import MartletMetadata

extension BrokerDirectory {
    /// Compares the logs of each partition that several directories have, so that the best one is opened. Blocks. Otherwise:
    ///
    /// 1. The first disk fails. The partition gets a new log on the second disk, and more records.
    /// 2. The first disk is back at the next start. Its old log is opened, and the new one is put aside.
    public static func markOutdatedCopies(in directories: inout [BrokerDirectory], _ fileSystem: any FileSystem) {
        var copies: [TopicIDPartition: [LogElection.Candidate]] = [:]
        for (index, directory) in directories.enumerated() {
            let duplicates = directory.partitions.filter { id, topicID in
                directories.count(where: { $0.partitions[id] == .some(topicID) }) > 1
            }
            for log in directory.logs(of: duplicates.compactMapValues { $0 }, fileSystem) {
                let key = TopicIDPartition(topicID: log.topicID, partition: log.partition.partition)
                // The directories take the place of brokers in the election.
                copies[key, default: []].append(LogElection.Candidate(broker: NodeID(Int32(index)), log: log))
            }
        }
        for candidates in copies.values {
            let winners = LogElection(candidates).winners
            for candidate in candidates where !winners.contains(candidate.broker) {
                directories[Int(candidate.broker.rawValue)].outdated.insert(candidate.log.partition)
            }
        }
    }

    /// A log that cannot be read counts as empty.
    private func logs(of topicIDs: [TopicPartition: UUID], _ fileSystem: any FileSystem) -> [ReplicaLog] {
        guard !topicIDs.isEmpty else { return [] }
        let writes = try? WriteAheadReplay(in: path, fileSystem)
        var logs: [ReplicaLog] = []
        for (id, topicID) in topicIDs.sorted(by: { $0.key < $1.key }) {
            let end = try? LogEnd(
                of: directory.path(of: id), recoveryPoint: recoveryPoints[id], fileSystem, after: writes)
            let epochs = end?.epochs.map { ReplicaLog.EpochStart(epoch: $0.epoch, offset: $0.startOffset) }
            logs.append(
                ReplicaLog(
                    partition: id, topicID: topicID, startOffset: logStartOffsets[id] ?? 0, endOffset: end?.offset ?? 0,
                    epochs: epochs ?? []))
        }
        return logs
    }
}
