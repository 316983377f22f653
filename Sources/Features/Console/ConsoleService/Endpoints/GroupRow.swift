import MartletAdminCore
import MartletAuthorization
import MartletBytes
import MartletConfiguration
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletMetadata
import MartletRuntime
import MartletTextFormats
import MartletTopicRecords

/// A group in a list, with the figures that cost requests of their own. Only the groups that are shown get them.
struct GroupRow {
    let summary: GroupSummary
    let timeBehind: TimeBehind
    /// The dead letters that no redrive has sent back; nil if the group keeps none, or the user may not see them.
    let deadLetters: Int64?
}

extension GroupRow: JSONRepresentable {
    var json: JSON {
        let details = JSON(members: [
            "members": .nullable(summary.details.memberCount),
            "lagSeconds": .nullable(timeBehind.milliseconds.map { $0 / 1_000 }),
            "lagSecondsComplete": .bool(timeBehind.isComplete),
            "dead": .nullable(summary.details.deadCount),
            "deadLetters": .nullable(deadLetters),
        ])
        return summary.json.merging(details)
    }
}

extension APICall {
    /// Adds the time behind and the dead letters to summaries that were made with `includesDetails`.
    func makeRows(of summaries: [GroupSummary], completion: @escaping ([GroupRow]) -> Void) {
        admin.groups.timesBehind(of: summaries) { [self] times in
            countDeadLetters(of: summaries) { counts in
                let rows = zip(summaries, times).map { summary, time in
                    GroupRow(summary: summary, timeBehind: time, deadLetters: counts[Name(summary.group.name)])
                }
                completion(rows)
            }
        }
    }

    private func countDeadLetters(of summaries: [GroupSummary], completion: @escaping ([Name: Int64]) -> Void) {
        var counts: [Name: Int64] = [:]
        // A group that counts no dead record may have letters too, because a reset of its offsets clears that count.
        let affected = summaries.filter { summary in
            let group = summary.group.name
            return summary.details.deadCount != nil && caller.may(.describeConfigs, on: .group(group))
                && caller.may(.describe, on: .group(redriveProgressGroup(of: group)))
        }
        findDeadLetterTopics(of: affected.map(\.group.name)) { [self] topics in
            let counted = ResultCollector<Void>(count: affected.count) { _ in completion(counts) }
            for (index, summary) in affected.enumerated() {
                let group = summary.group.name
                guard let topic = topics[index] else {
                    counted.put((), at: index)
                    continue
                }
                // Only the group's own count tells its letters from those of others.
                let isShared = topics.count { $0?.name == topic.name } > 1
                let limit = isShared ? summary.details.deadCount ?? 0 : .max
                client.committedOffsets(of: redriveProgressGroup(of: group)) { result in
                    if let progress = try? result.get(), let unsent = countUnsentLetters(in: topic, progress: progress)
                    {
                        counts[Name(group)] = min(unsent, limit)
                    }
                    counted.put((), at: index)
                }
            }
        }
    }

    /// - Parameter completion: gets an element for each group; nil if it has no such topic, or that cannot be described.
    private func findDeadLetterTopics(of groups: [String], completion: @escaping ([TopicSummary?]) -> Void) {
        guard !groups.isEmpty else { return completion([]) }
        let key = GroupSetting.errorsDeadletterqueueTopicName.name
        admin.settings.describe(of: groups.map(SettingsOwner.group), names: [key]) { [self] results in
            let names = results.map { (try? $0.get())?.first?.value ?? "" }
            admin.topics.list(Array(Set(names).subtracting([""])), withPartitions: true) { result in
                let topics = (try? result.get().items) ?? []
                completion(names.map { name in topics.first { $0.name == name } })
            }
        }
    }
}
