import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletModelSupport
import MartletRemoteStorage
import MartletRuntime
import MartletServerAdmin

/// Restores all topics of a running site from one point, each by itself and under another name. The copies together have to
/// show one instant, so a transaction that was committing at the point is whole.
struct TopicRestoreWorkload {
    let site: Site
    let driver: SimulationDriver

    private var topics: [String] { Set(site.partitions.map(\.topic)).sorted() }

    private static func copy(of topic: String) -> String { "copy-of-\(topic)" }

    /// - Returns: the ids of the copies.
    func begin(from point: PointName) throws -> [UUID] {
        driver.note("the topics are restored from \(point)")
        return try topics.map { topic in
            let request = RestoreTopicRequest(
                action: TopicRestoreAction.begin.rawValue, topic: topic, newName: Self.copy(of: topic),
                point: point.description)
            let response: RestoreTopicResponse = try site.client.call(within: .seconds(600)) {
                $0.client.admin.backup.restoreTopic(request, completion: $1)
            }
            return response.topicId
        }
    }

    func awaitEnd(of copies: [UUID]) throws {
        for id in copies {
            try driver.eventually("restoring a topic") {
                let progress: BackupAdmin.RestoreProgress = try site.client.call {
                    $0.client.admin.backup.describeRestore(of: "\(id)", id: id, completion: $1)
                }
                guard progress.isServing else { throw NotYet("\(progress)") }
            }
        }
    }

    func check(against history: Shared<RecordHistory>, using generator: inout SeededGenerator) throws {
        try site.awaitHealth()
        try driver.eventually("reading the restored topics") {
            let states = try site.client.partitions()
            var contents: [TopicPartition: RestoredPartition] = [:]
            for partition in site.partitions {
                let copy = TopicPartition(topic: Self.copy(of: partition.topic), partition: partition.partition)
                guard let broker = states[copy]?.isrNodes.randomElement(using: &generator) else {
                    throw NotYet("\(copy) is offline")
                }
                let read = try CommittedRead(
                    of: copy, try site.client.bounds(of: copy), isStable: true, on: broker, site.client)
                contents[partition] = RestoredPartition(
                    read: read, isCompacted: partition.topic == site.topics.compacted)
            }
            try history.change { try $0.takeOneInstant(contents) }
        }
    }

    func deleteCopies() throws {
        let names = topics.map(Self.copy)
        try driver.eventually("deleting the restored topics") {
            let isGone: Bool = try site.client.call { links, done in
                links.client.admin.topics.delete(names) { results in
                    let errors = PartialList(results.map(\.result)).problems
                    done(.success(errors.allSatisfy { $0.code == .broker(.unknownTopicOrPartition) }))
                }
            }
            guard isGone else { throw NotYet("a deletion has failed") }
        }
    }
}
