import MartletArgumentParsing
import MartletBytes
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText
import MartletRegistryProtocol
import MartletSchemaRegistry
import MartletTextFormats
import MartletTopicRecords

/// Takes the steps of a search to its end, and writes the matches to a topic or only counts them.
package final class ReplayRun {
    /// The sums of the completed steps.
    package struct Outcome {
        package var status = ExitCode.success
        package var matches = 0
        package var scanned = 0
        package var deleted: Int64 = 0
        package var unjudged = UnjudgedRecords()
        package var rest: OffsetRanges
        /// The first matches, if nothing is written.
        package var preview = TextTable(["record", "key", "value", "time"])
    }

    private static let previewedRecords = 10

    private let session: ClusterSession
    private let search: RecordSearch
    private let decoder: RecordDecoder
    private let target: (topic: String, producer: Producer)?
    private let progress: ProgressLine
    private var outcome: Outcome

    /// - Parameter topic: nil for a preview.
    package init(
        _ selection: RecordSelection, _ filter: RecordFilter, isolationLevel: IsolationLevel, to topic: String?,
        _ session: ClusterSession
    ) {
        self.session = session
        decoder = filter.decoder
        search = RecordSearch(selection, filter, isolationLevel: isolationLevel, client: session.client)
        var configuration = ProducerConfiguration()
        configuration.maximumRequestSize = 64 << 20
        configuration.stopsAtFirstLoss = true
        configuration.compression = RecordSearch.replayCompression
        target = topic.map { ($0, Producer(client: session.client, configuration: configuration)) }
        progress = ProgressLine(session: session, verb: "read")
        outcome = Outcome(rest: selection.ranges.filter { !$0.value.isEmpty })
    }

    /// The first interrupt lets the step end, so that it is known what is written. A second one ends the command.
    package func run() throws -> Outcome {
        session.onInterrupt = { [self] in
            outcome.status = .interrupted
            session.onInterrupt = nil
        }
        while outcome.status == .success, !outcome.rest.isEmpty {
            do {
                try step()
            } catch let error as ClientError {
                progress.clear()
                session.report(error)
                if outcome.status == .success { outcome.status = .failure }
            }
        }
        progress.clear()
        if outcome.status == .success, outcome.unjudged.count > 0 { outcome.status = .failure }
        return outcome
    }

    private func step() throws {
        guard let target else {
            let coverage = try session.call { search.step(accept: preview, completion: $0) }
            return add(coverage, rest: coverage.rest.ranges)
        }
        let replayed = try session.call { search.replayStep(to: target.topic, by: target.producer, completion: $0) }
        outcome.matches += replayed.count
        add(replayed.coverage, rest: replayed.rest)
        if let error = replayed.failure { throw error }
    }

    private func add(_ coverage: RecordSearch.Coverage, rest: OffsetRanges) {
        outcome.scanned += coverage.records
        outcome.deleted &+= coverage.deleted
        outcome.unjudged.add(coverage.unjudged)
        outcome.rest = rest
        progress.count(outcome.scanned)
    }

    private func preview(_ record: ConsumedRecord, _ partition: TopicPartition) -> Bool {
        outcome.matches += 1
        guard outcome.matches <= Self.previewedRecords else { return true }
        let decoded = decoder.decode(record, of: partition)
        func cell(_ part: RecordPart, _ bytes: UnsafeRawBufferPointer?) -> String {
            let text = decoded?[part]?.json.description ?? bytes.map { String(decoding: $0, as: UTF8.self) }
            return text?.shortened(to: 80) ?? "null"
        }
        outcome.preview.append([
            "\(partition.partition):\(record.offset)", cell(.key, record.key), cell(.value, record.value),
            Instant.text(record.timestamp),
        ])
        return true
    }
}
