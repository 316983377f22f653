import MartletAdminCore
import MartletBytes
import MartletCommandSession
import MartletKafkaMessages
import MartletPlainText
import MartletRemoteStorage
import MartletRuntime
import MartletTextFormats

/// The plan of a topic's restore, for people and for scripts.
struct TopicRestoreReport {
    let request: RestoreTopicRequest
    var response: RestoreTopicResponse
    let now: WallTime

    private var pointTime: Int64 { PointName(response.point)?.time ?? 0 }

    var text: String {
        let time = "\(Instant.text(pointTime)), \(Waiting.text(now.ageMs(of: pointTime))) ago"
        guard let plan = response.plan else {
            return "an earlier command has made \(request.newName) from the point of \(time)\n"
        }
        let offsetCount = plan.partitions.reduce(Int64(0)) { $0 &+ ($1.endOffset &- $1.startOffset) }
        let size = plan.partitions.reduce(Int64(0)) { $0 &+ $1.size }
        let name = request.newName == request.topic ? request.topic : "\(request.topic), as \(request.newName)"
        var lines = [
            "topic       \(name)",
            "point       \(time)",
            "partitions  \(plan.partitions.count), with \(counted(plan.replicationFactor, "replica")) each",
            "records     \(counted(offsetCount, "offset")), \(byteCountText(size))",
            "settings    \(list(plan.settings.map { "\($0.name)=\($0.value)" }))",
            "groups      \(list(plan.consumerGroups))",
            "queues      \(list(plan.shareGroups))",
            "",
            "Records that were written after the point are not restored, and groups may repeat what they have read since.",
            "A group that is not listed gets no position, so its consumers may begin where auto.offset.reset says.",
        ]
        lines += plan.warnings
        return lines.map { "\($0.onOneLine)\n" }.joined()
    }

    private func list(_ items: [String]) -> String { items.isEmpty ? "-" : items.joined(separator: ", ") }

    var json: JSON {
        let subject = JSON(members: [
            "topic": .string(request.newName), "source": .string(request.topic),
            "topicId": response.topicId.isZero ? .null : .string("\(response.topicId)"),
            "point": .string(response.point),
            "time": .integer(pointTime),
        ])
        guard let plan = response.plan else { return subject }
        let partitions = plan.partitions.map {
            JSON(members: [
                "startOffset": .integer($0.startOffset), "endOffset": .integer($0.endOffset), "size": .integer($0.size),
            ])
        }
        let settings = plan.settings.map { JSON(members: ["name": .string($0.name), "value": .string($0.value)]) }
        let details = JSON(members: [
            "replicationFactor": .integer(plan.replicationFactor), "partitions": .array(partitions),
            "settings": .array(settings),
            "consumerGroups": .strings(plan.consumerGroups), "shareGroups": .strings(plan.shareGroups),
            "warnings": .strings(plan.warnings),
        ])
        return subject.merging(details)
    }
}
