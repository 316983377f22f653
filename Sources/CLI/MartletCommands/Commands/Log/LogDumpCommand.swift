import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletFiles
import MartletLogStorage
import MartletPlainText
import MartletRecordStreams
import MartletRecords
import MartletRuntime
import MartletTextFormats

struct LogDumpCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "dump", abstract: "Show the batches and records of log files",
            discussion: """
                Prints a line for each batch: its offsets, its position and size in bytes, the number of records, the \
                time of its newest record, codec, leader epoch and producer. With --records a line for each record \
                follows. Batches that are only in the write-ahead log so far are shown at their places. \
                The command ends with status 1 if a checksum is wrong or a batch is incomplete.
                """,
            examples: [
                Example("the batches of a partition", "martlet log dump ./data/orders-0"),
                Example(
                    "the batches of one file, with their records",
                    "martlet log dump --records ./data/orders-0/00000000000000000000.log"),
            ], seeAlso: ["martlet log verify", "martlet consume"])
    }

    @Argument(isRequired: true, valueName: "FILE", kind: .file, help: "Log files, or partition directories.")
    var files: [String]
    @Flag(name: .long(short: "r"), help: "Also show each record with its key, value and headers.")
    var records = false
    @Flag(help: "Write one JSON object per batch, and with --records per record.")
    var json = false

    func run() throws {
        ProcessSetup.ignoreBrokenPipes()
        let fileSystem = RealFileSystem()
        let terminal = Terminal.current()
        var isDamaged = false
        do {
            for path in files {
                let isDirectory = try fileSystem.status(path)?.isDirectory == true
                let logs = isDirectory ? try LogVerifier(fileSystem).logFiles(in: path) : [path]
                if logs.isEmpty { terminal.writeError("there are no log files in \(path)\n") }
                let replay = try WriteAheadReplay.covering(resolvedPath(path) ?? path, fileSystem)
                for log in logs {
                    if try !dump(log, after: replay, terminal) { isDamaged = true }
                }
            }
        } catch OutputError.closed {
            return
        }
        if isDamaged { throw ExitCode.failure }
    }

    /// Prints the batches of a file. Returns false if the file is damaged.
    private func dump(_ path: String, after replay: WriteAheadReplay?, _ terminal: Terminal) throws -> Bool {
        var isWhole = true
        var reader = try LogFileReader(
            replay == nil ? path : resolvedPath(path) ?? path, RealFileSystem(), after: replay)
        var output = json ? [] : Array("\(path)\n".utf8)
        let scratch = CodecScratch()
        var position = reader.position
        while let batch = try reader.next() {
            let isValid = batch.isChecksumValid
            isWhole = isWhole && isValid
            let line =
                json
                ? "\(Self.object(batch.header, in: path, at: position, isValid: isValid))\n"
                : Self.line(batch.header, at: position, isValid: isValid)
            output.append(contentsOf: line.utf8)
            if records, isValid { isWhole = output.appendRecords(of: batch, scratch, asJSON: json) && isWhole }
            position = reader.position
            if output.count >= 64 << 10 {
                try terminal.write(output)
                output.removeAll(keepingCapacity: true)
            }
        }
        try terminal.write(output)
        guard reader.remaining > 0 else { return isWhole }
        terminal.writeError("\(path):\(position): no whole batch begins here; \(reader.remaining) bytes follow\n")
        return false
    }

    private static func object(_ header: RecordBatchHeader, in path: String, at position: Int64, isValid: Bool) -> JSON
    {
        JSON(members: [
            "path": .string(path), "position": .integer(position), "baseOffset": .integer(header.baseOffset),
            "lastOffset": .integer(header.lastOffset), "size": .integer(header.totalSize),
            "records": .integer(header.recordCount), "maxTimestamp": .integer(header.maxTimestamp),
            "compression": .nullable(header.attributes.compression?.name),
            "leaderEpoch": .integer(header.partitionLeaderEpoch), "producerId": .integer(header.producerId),
            "producerEpoch": .integer(header.producerEpoch), "baseSequence": .integer(header.baseSequence),
            "transactional": .bool(header.attributes.isTransactional), "control": .bool(header.attributes.isControl),
            "deleteHorizon": .nullable(header.deleteHorizon), "valid": .bool(isValid),
        ])
    }

    private static func line(_ header: RecordBatchHeader, at position: Int64, isValid: Bool) -> String {
        let attributes = header.attributes
        var words = [
            "offsets \(header.baseOffset)-\(header.lastOffset)", "at \(position)", "\(header.totalSize) bytes",
            "\(header.recordCount) record\(header.recordCount == 1 ? "" : "s")",
            header.maxTimestamp >= 0 ? Instant.text(header.maxTimestamp) : "no time",
            attributes.compression?.name ?? "unknown codec", "leader epoch \(header.partitionLeaderEpoch)",
        ]
        if header.hasProducerId {
            words.append("producer \(header.producerId) epoch \(header.producerEpoch) sequence \(header.baseSequence)")
        }
        if attributes.isTransactional { words.append("transactional") }
        if attributes.isControl { words.append("control") }
        if let horizon = header.deleteHorizon { words.append("delete horizon \(Instant.text(horizon))") }
        if !isValid { words.append("CHECKSUM WRONG") }
        return words.joined(separator: ", ") + "\n"
    }
}
