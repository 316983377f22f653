import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText
import MartletTextFormats
import MartletTopicRecords

struct TopicAnalyzeCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "analyze", abstract: "Show a topic's frequent keys, record sizes and skew between partitions",
            discussion: """
                It reads a sample of the committed records: the same share of each partition, from its newest part. Sizes \
                are those without compression. Ctrl-C shows what has been read so far.
                """,
            examples: [
                Example("the newest 100,000 records", "martlet topic analyze orders"),
                Example("all records, as JSON", "martlet topic analyze orders --all --json"),
                Example("the keys of one partition", "martlet topic analyze orders --partition 3"),
            ], seeAlso: ["martlet topic describe", "martlet consume"])
    }

    @Argument(valueName: "TOPIC", kind: .topic, help: "The name of the topic.")
    var topic: String
    @Option(valueName: "N", help: "Read about this many records, and at most about 1 GiB. (default: 100000)")
    var sample: Int64?
    @Flag(help: "Read all records.")
    var all = false
    @Option(name: .long(short: "p"), valueName: "N", help: "A partition to read. (default: all)")
    var partition: [Int32]
    @Option(valueName: "FORMAT", help: "Read keys as Java's serializers write numbers, or as UUIDs of 16 bytes.")
    var keyFormat: BinaryFormat?
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func validate() throws {
        if all, sample != nil { throw ValidationError("give either --sample or --all") }
        if let sample, sample < 1 { throw ValidationError("--sample must be 1 or more") }
    }

    func run() throws {
        let partitions = PartitionSelection(topic: topic, partitions: partition.isEmpty ? nil : partition)
        let sampleSize = all ? nil : sample ?? TopicAnalysis.defaultSampleSize
        try ClusterSession.run(connection) { session in
            let progress = ProgressLine(session: session, verb: "read")
            var analysis = try session.call {
                TopicAnalysis.begin(partitions, sampleSize: sampleSize, client: session.client, completion: $0)
            }
            do {
                defer { progress.clear() }
                while !analysis.isFinished {
                    progress.count(Int(analysis.records))
                    analysis = try session.call { analysis.step(client: session.client, completion: $0) }
                }
            } catch let interruption as Interruption {
                show(analysis, session)
                throw interruption
            }
            show(analysis, session)
            guard analysis.rest.unavailable.isEmpty else { throw ExitCode.failure }
        }
    }

    private func show(_ analysis: TopicAnalysis, _ session: ClusterSession) {
        let text = report(on: analysis, style: session.terminal.outputStyle)
        session.write(output.choose(text, object: analysis.json(keyFormat: keyFormat)))
    }

    private func report(on analysis: TopicAnalysis, style: Style) -> String {
        let advice = analysis.leavesOutOlderRecords ? " --all reads the older records too." : ""
        let coverage = "\(analysis.coverageSummary)\(advice)\n"
        guard analysis.records > 0 else { return coverage }
        let sections = [
            coverage,
            "\(style.bold("Partitions"))\n\(partitionSection(analysis))",
            "\(style.bold("Keys"))\n\(keySection(analysis))",
            "\(style.bold("Sizes"))\n\(sizeSection(analysis))",
        ]
        return sections.joined(separator: "\n")
    }

    private func partitionSection(_ analysis: TopicAnalysis) -> String {
        let skew = PartitionSkew(analysis)
        var table = TextTable(
            ["partition", "of records", "of bytes", "records read", "bytes read", "from", "before"], indentation: 2)
        for (number, partition) in analysis.partitions.sorted(by: { $0.key < $1.key }) {
            let shares = [skew.records, skew.bytes].map { spread -> String in
                guard let spread else { return "-" }
                return percentText(spread.share(of: number))
            }
            let read = [grouped(partition.records), byteCountText(partition.bytes)]
            let offsets = ["\(partition.scanned.lowerBound)", "\(partition.scanned.upperBound)"]
            table.append(["\(number)"] + shares + read + offsets)
        }
        return "  \(skew.summary)\n\(table.fitted)"
    }

    private func keySection(_ analysis: TopicAnalysis) -> String {
        let distinct = counted(analysis.distinctKeys.count, "distinct key")
        var text = analysis.distinctKeys.isExact ? "  \(distinct)" : "  About \(distinct)"
        text += "; \(counted(analysis.nullKeys, "record")) without a key.\n"
        var table = TextTable(["key", "records", "share", "partition"], indentation: 2)
        for key in analysis.frequentKeys.top {
            let upperLimit = key.maximumCount > key.count ? " to \(grouped(key.maximumCount))" : ""
            table.append([
                name(of: key),
                grouped(key.count) + upperLimit,
                percentText(Double(key.count) / Double(analysis.records)),
                key.isInOnePartition ? "\(key.partition)" : "several",
            ])
        }
        if !table.isEmpty { text += table.fitted }
        let others = analysis.frequentKeys.maximumCountOfOthers
        if others > 0 {
            text += "  No \(table.isEmpty ? "" : "other ")key has more than \(counted(others, "record")).\n"
        }
        return text
    }

    private func name(of key: FrequentKeys.Counter) -> String {
        if let decoded = key.decoded(as: keyFormat) { return decoded.stringValue ?? decoded.description }
        let start = key.text ?? "0x\(Hexadecimal.encode(key.prefix))"
        return key.prefix.count < key.keySize ? "\(start)…" : start
    }

    private func sizeSection(_ analysis: TopicAnalysis) -> String {
        var table = TextTable(["part", "min", "mean", "p50", "p90", "p99", "max"], indentation: 2)
        let parts = [("key", analysis.keySizes), ("value", analysis.valueSizes), ("record", analysis.recordSizes)]
        for (name, sizes) in parts where sizes.count > 0 {
            let figures = [
                sizes.minimum, sizes.mean, sizes.percentile(50), sizes.percentile(90), sizes.percentile(99),
                sizes.maximum,
            ]
            table.append([name] + figures.map(byteCountText))
        }
        return "\(table.fitted)  \(counted(analysis.tombstones, "tombstone")).\n"
    }
}
