import MartletController
import MartletKafkaMessages
import MartletMetadata
import MartletMirroring

extension Controller {
    /// A round creates a limited number of partitions, so a large source takes several.
    private static let maximumDryRounds = 10

    /// What a new mirror with these settings would make of its source. Nothing is to be stored.
    ///
    /// - Returns: the topics that would be mirrored and a remark on each thing that would not. The `problem` is set if the
    ///   mirror would be refused, or could not be promoted.
    public func dryRun(
        mirror: String, _ settings: MirrorSettings, with survey: SourceSnapshot,
        using generator: inout some RandomNumberGenerator
    ) -> MirrorStatus {
        var status = MirrorStatus()
        let creation = changeMirror(MirrorCommand(.create, mirror, settings: settings.texts))
        if let refusal = creation.reply {
            status.problem = refusal.message ?? "\(refusal.code)"
            return status
        }
        var next = after(creation.records)
        for _ in 1...Controller.maximumDryRounds {
            let round = next.align(mirror: mirror, with: survey, using: &generator)
            status.remarks = round.reply.remarks
            status.problem = round.reply.problem
            next = next.after(round.records)
            if round.records.isEmpty || round.reply.remarks.isEmpty { break }
        }
        status.topics = next.image.mirroredTopics(of: mirror).map { topic, mirrored in
            MirroredTopicStatus(name: topic.name, sourceName: mirrored.sourceName)
        }
        return status
    }
}
