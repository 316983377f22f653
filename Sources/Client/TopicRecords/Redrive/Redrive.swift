import Admin
import Bytes
import KafkaClientCore
import KafkaMessages
import KafkaProtocol
import Records
import TextFormats

/// Writes the records behind a share group's dead letters to their topics again, in steps. After each step it stores how far it is, so that
/// an interrupted redrive repeats at most that step.
package final class Redrive {
    package struct Options {
        package var filter = RedriveFilter()
        /// A record that was sent back so often stays dead.
        package var maximumRedrives = 3
        /// Whether letters count that earlier redrives have passed.
        package var startsOver = false

        package init() {}
    }

    /// Counts of letters.
    package struct Tally: JSONRepresentable {
        package var sent = 0
        /// They were sent back too often.
        package var looping = 0
        /// The records, as `topic-0@17`, that have no copy and are not in their topics, or whose topics the group does not read.
        package var gone: [String] = []

        package init() {}

        package var json: JSON {
            JSON(members: ["count": .integer(sent), "looping": .integer(looping), "gone": .strings(gone)])
        }
    }

    /// The letters that are left. Those that arrive later are not among them, so a redrive ends even if all its records die again.
    package var rest: RecordSelection
    private let client: Client
    private let group: String
    /// What the group reads. A forged letter must not direct a record anywhere else.
    private let topics: Set<String>
    private let options: Options
    private let progress: RedriveProgress

    private init(
        _ rest: RecordSelection, _ client: Client, _ group: String, _ topics: Set<String>, _ options: Options,
        _ progress: RedriveProgress
    ) {
        (self.rest, self.client, self.group, self.topics, self.options, self.progress) = (
            rest, client, group, topics, options, progress
        )
    }

    /// For a producer that takes whatever the topic has taken before.
    package static var producing: ProducerConfiguration {
        var configuration = ProducerConfiguration()
        (configuration.compression, configuration.maximumRequestSize) = (RecordSearch.replayCompression, 64 << 20)
        return configuration
    }

    /// Fails with INVALID_CONFIG if the group has no dead-letter topic.
    package static func open(
        _ group: String, _ options: Options, client: Client, completion: @escaping AdminCompletion<Redrive>
    ) {
        let selected = orFail(completion) { (all: RecordSelection) in
            if let partition = all.unavailable.first {
                return completion(.failure(ClientError(.leaderUnavailable, "\(all.topic)-\(partition) has no leader")))
            }
            let loaded = orFail(completion) { (progress: RedriveProgress) in
                var rest = all
                for (partition, range) in all.ranges {
                    let open =
                        options.startsOver
                        ? range : range.clamped(to: progress.start(of: partition, options.filter)..<Int64.max)
                    rest.ranges[partition] = open.isEmpty ? nil : open
                }
                client.admin.groups.progress(ofShareGroup: group) {
                    completion($0.map { Redrive(rest, client, group, Set($0.keys.map(\.topic)), options, progress) })
                }
            }
            RedriveProgress.load(of: group, client, completion: loaded)
        }
        let key = "errors.deadletterqueue.topic.name"
        let configured = orFail(completion) { (settings: [DescribedSetting]) in
            guard let topic = settings.first(where: { $0.name == key })?.value?.trimmed, !topic.isEmpty else {
                return completion(
                    .failure(
                        ClientError(
                            .broker(.invalidConfig), "group \(group) has no dead-letter topic: \(key) is not set")))
            }
            RecordSelection.resolve(
                PartitionSelection(topic: topic, partitions: nil), isolationLevel: .readUncommitted, client: client,
                completion: selected)
        }
        client.admin.settings.describe(of: [.group(group)]) { configured($0[0]) }
    }

    /// The other groups with a position in the group's topics, as far as the user may see them. They get the records too.
    package func findOtherReaders(completion: @escaping AdminCompletion<[String]>) {
        let summarized = orFail(completion) { [topics] (groups: PartialList<GroupSummary>) in
            completion(
                groups.problems.first.map(Result.failure)
                    ?? .success(groups.items.filter { !topics.isDisjoint(with: $0.topics) }.map(\.group.name)))
        }
        client.admin.groups.list(
            completion: orFail(completion) { [self] in
                client.admin.groups.summarize($0.filter { $0.name != group }, completion: summarized)
            })
    }

    /// - Parameter producer: nil for a dry run, which writes and stores nothing.
    package func step(by producer: Producer?, completion: @escaping AdminCompletion<Tally>) {
        var (letters, bytes) = ([DeadLetter](), 0)
        let earlier = options.startsOver ? [:] : progress.filters
        let searched = orFail(completion) { [self] (coverage: RecordSearch.Coverage) in
            let completed = orFail(completion) { [self] in send($0, coverage, by: producer, completion) }
            OriginalReader(letters, of: topics, client, completion: completed).start()
        }
        RecordSearch(rest, options.filter.compiled, isolationLevel: .readUncommitted, client: client).step(
            accept: { [group] record, partition in
                guard bytes < 1 << 20 else { return false }
                let wasSent =
                    earlier[partition]?.contains { record.offset < $0.end && $0.filter.matches(record, in: partition) }
                    ?? false
                guard !wasSent, let letter = DeadLetter(record, of: group) else { return true }
                // The size of an original is not known yet.
                bytes += letter.record == nil ? 10 << 10 : record.size + 100 * record.headers.count
                letters.append(letter)
                return true
            }, completion: searched)
    }

    private func send(
        _ letters: [DeadLetter], _ coverage: RecordSearch.Coverage, by producer: Producer?,
        _ completion: @escaping AdminCompletion<Tally>
    ) {
        var (tally, records) = (Tally(), [ProducerRecord]())
        for letter in letters {
            if let record = letter.record, topics.contains(record.topic) {
                if letter.redrives < options.maximumRedrives { records.append(record) } else { tally.looping += 1 }
            } else {
                tally.gone.append("\(letter.source)@\(letter.offset)")
            }
        }
        (tally.sent, rest) = (records.count, coverage.rest)
        guard let producer else { return completion(.success(tally)) }
        progress.advance(coverage.scanned, options.filter) { write in
            producer.send(all: records) { outcomes in
                for case .failure(let error) in outcomes { return completion(.failure(error)) }
                write()
            }
        } completion: {
            completion($0.map { tally })
        }
    }
}
