import Glibc
import MartletArgumentParsing
import MartletBytes
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletPlainText
import MartletRuntime
import MartletSchemaClient
import MartletTopicRecords

/// Reads lines from standard input and writes them as records until the input ends.
package final class ProduceRun {
    /// Looks for the schema registry.
    package typealias RegistryLookup = (_ completion: @escaping (Result<RegistryClient, any Error>) -> Void) -> Void

    /// What differs in the messages of the commands that produce lines.
    package struct Messages {
        /// Whether notes and the summary are left out.
        let isQuiet: Bool
        /// Written to standard output before each read of the input.
        let prompt: String?
        /// What the user changes to allow larger records.
        let requestSizeOption: String
        /// What the user changes to keep trying for longer.
        let deliveryTimeoutOption: String

        package init(isQuiet: Bool, prompt: String?, requestSizeOption: String, deliveryTimeoutOption: String) {
            self.isQuiet = isQuiet
            self.prompt = prompt
            self.requestSizeOption = requestSizeOption
            self.deliveryTimeoutOption = deliveryTimeoutOption
        }
    }

    private static let maximumNamedSchemas = 10_000
    /// How many bytes are read from the input at a time.
    private static let pieceSize = 256 << 10

    private let session: ClusterSession
    private let producer: Producer
    private var parser: RecordParser
    /// Is called for the first line that names a schema. Other input needs no registry, and no permission to ask for one.
    private let findRegistry: RegistryLookup?
    /// Whether a line waits for the registry, and all later ones with it.
    private var isFindingRegistry = false
    private var isAtEndOfFile = false
    private let messages: Messages
    private let encoding: LineEncoding
    private var input = LineBuffer()
    private var lineNumber = 0
    /// How many of the lines up to `lineNumber` were blank, and are no records.
    private var skippedCount = 0
    private var isReading = false
    private var hasInputEnded = false
    private var hasInputFailed = false
    private var isInterrupted = false
    /// Whether a second interrupt ended the wait for records that had been sent.
    private var isGivenUp = false
    private var hasEnded = false
    private var completion: ((ExitCode) -> Void)?
    /// Whether the topic did not exist at the start, and no record has been written since.
    private var isTopicMissing = false
    private var lines = LineOutcomes()
    /// The first and the last offset of the written records, by partition.
    private var places: [Int32: (first: Int64, last: Int64)] = [:]
    /// The error of the first lost line, until it is printed.
    private var lossReason: (line: Int, error: ClientError)?
    private var isReportScheduled = false
    private let progress: ProgressLine
    private let retries: RetryNotice
    private let expiry: ExpiryNotice
    private let transactions: LineTransactions?

    package init(
        session: ClusterSession, parser: RecordParser, encoding: LineEncoding,
        configuration: ProducerConfiguration, commitEvery: Int?, messages: Messages, findRegistry: RegistryLookup?
    ) {
        self.findRegistry = findRegistry
        self.session = session
        self.parser = parser
        self.encoding = encoding
        self.messages = messages
        producer = Producer(client: session.client, configuration: configuration)
        let progress = ProgressLine(session: session, verb: "written", isEnabled: messages.prompt == nil)
        self.progress = progress
        retries = RetryNotice(
            session, giveUpAfter: configuration.deliveryTimeout, option: messages.deliveryTimeoutOption,
            clear: progress.clear)
        expiry = ExpiryNotice(session, topic: parser.topic, clear: progress.clear)
        transactions = LineTransactions(producer, session, commitEvery: commitEvery, clear: progress.clear)
    }

    package func run() throws {
        producer.onSpaceAvailable = { self.continueReading() }
        producer.onRetry = { self.retries.failed($0, $1) }
        // Checks the connection first, so that the user learns of an unreachable broker before typing records.
        let cluster = try session.call { session.client.describeCluster(topics: [parser.topic], completion: $0) }
        isTopicMissing = cluster.topicErrors[parser.topic] == .unknownTopicOrPartition
        if transactions != nil { try session.call(producer.initTransactions) }
        try session.wait(beginReading).throwUnlessSuccess()
    }

    private func beginReading(completion: @escaping (ExitCode) -> Void) {
        self.completion = completion
        session.onInterrupt = { self.interrupted() }
        if session.terminal.isInputInteractive, !messages.isQuiet {
            if isTopicMissing {
                session.terminal.writeError(
                    "note: there is no topic \(parser.topic) yet; the first record may create it\n")
            }
            session.terminal.writeError("Type one record per line; Ctrl-D ends.\n")
        }
        continueReading()
    }

    private var recordCount: Int { lineNumber - skippedCount }

    private var isCommitDue: Bool { transactions?.isCommitDue(recordCount: recordCount) ?? false }

    private func continueReading() {
        guard !isReading, !isFindingRegistry, !hasInputEnded, !producer.isFull, !isCommitDue else { return }
        isReading = true
        if let prompt = messages.prompt { session.write(prompt) }
        do throws(BlockingPool.Refused) {
            try session.eventLoop.runOrRefuse(on: session.pool, job: { readPiece(ProduceRun.pieceSize) }) {
                self.inputArrived($0)
            }
        } catch {
            preconditionFailure("the pool must have a thread for the input: \(error)")
        }
    }

    private func inputArrived(_ piece: Result<[UInt8], SystemError>) {
        // Ctrl-C also ends the program that writes the input. The loop may hand over that end before the signal, and half
        // of the input would then be committed as if it were all.
        guard !hasInputEnded, !session.isInterruptPending else { return }
        isReading = false
        switch piece {
        case .failure(let error):
            hasInputFailed = true
            session.terminal.writeError("error: cannot read the input: \(error)\n")
            endInput()
        case .success(let bytes) where bytes.isEmpty:
            isAtEndOfFile = true
            if let rest = input.takeRest() { read(rest) }
            if !isFindingRegistry { endInput() }
        case .success(let bytes):
            input.append(bytes)
            sendLines()
        }
    }

    private func sendLines() {
        while !hasInputEnded, !isFindingRegistry, !isCommitDue, let line = input.next() { read(line) }
        guard !hasInputEnded, !isFindingRegistry else { return }
        if isCommitDue { producer.flush { self.conclude() } } else { continueReading() }
    }

    private func read(_ line: [UInt8]) {
        if TypedLine.mayBeCut(byteCount: line.count) { return refuseNextLine(because: "it \(TypedLine.refusal)") }
        do {
            let content = try encoding.content(of: line, isWholeInput: isAtEndOfFile && lineNumber == 0)
            // An empty file can have a byte order mark.
            if !content.isEmpty || !isAtEndOfFile { send(content) }
        } catch {
            refuseNextLine(because: "\(error)", advice: "'martlet produce --binary' writes exact bytes.")
        }
    }

    private func send(_ line: [UInt8]) {
        do throws(LineError) {
            parser.now = session.eventLoop.wallTime
            let record = try parser.record(line)
            lineNumber += 1
            producer.send(record) { [unowned self, lineNumber, skippedCount] in
                delivered(lineNumber, skippedBefore: skippedCount, $0)
            }
        } catch {
            // A blank line is a record only where a line needs no more than a value, which may be empty.
            if line.allSatisfy(" \t\r".utf8.contains) {
                lineNumber += 1
                skippedCount += 1
                return
            }
            guard error.needsRegistry, let findRegistry else {
                return refuseNextLine(because: "\(error)", advice: parser.advice(onRefused: line))
            }
            isFindingRegistry = true
            findRegistry { result in
                self.session.eventLoop.perform { self.registryFound(result, for: line, need: error) }
            }
        }
    }

    private func registryFound(_ result: Result<RegistryClient, any Error>, for line: [UInt8], need: LineError) {
        isFindingRegistry = false
        guard !hasInputEnded else { return }
        switch result {
        case .failure(let error): refuseNextLine(because: "\(need): \(error)")
        case .success(let registry):
            parser.namedSchemas = NamedSchemas(registry: registry, maximumCount: Self.maximumNamedSchemas)
            send(line)
            if isAtEndOfFile { endInput() } else { sendLines() }
        }
    }

    /// After an invalid line, the next lines may be misinterpreted, so the input ends here.
    private func refuseNextLine(because reason: String, advice: String? = nil) {
        lineNumber += 1
        _ = lines.lost(lineNumber, skippedBefore: skippedCount)
        session.terminal.writeError("error: line \(lineNumber): \(reason.onOneLine)\n")
        if let advice { session.terminal.writeError("\(advice)\n") }
        endInput()
    }

    private func endInput() {
        hasInputEnded = true
        producer.flush { self.conclude() }
    }

    private func delivered(_ line: Int, skippedBefore: Int, _ result: Result<RecordMetadata, ClientError>) {
        switch result {
        case .success(let metadata):
            let partition = metadata.partition.partition
            let offset = metadata.offset
            let earlier = places[partition] ?? (offset, offset)
            places[partition] = (min(earlier.first, offset), max(earlier.last, offset))
            if isTopicMissing { noteCreation() }
            lines.written(line)
            retries.written(metadata.partition)
            expiry.written(timestamp: metadata.timestamp)
            progress.count(lines.writtenCount)
        case .failure where transactions?.isEnding == true:
            // An abort gives up the lines that were not sent yet.
            break
        case .failure(let error):
            hasInputEnded = true
            guard lines.lost(line, skippedBefore: skippedBefore, isInDoubt: error.isInDoubt), !isGivenUp else { return }
            lossReason = (line, error)
            scheduleReport()
        }
    }

    private func noteCreation() {
        isTopicMissing = false
        if messages.isQuiet { return }
        progress.clear()
        session.terminal.writeError("note: created the topic \(parser.topic), which did not exist\n")
    }

    /// Prints the error of the first lost line a moment later, because an earlier line may still fail.
    private func scheduleReport() {
        guard !isReportScheduled else { return }
        isReportScheduled = true
        session.eventLoop.schedule(after: .milliseconds(200)) {
            self.isReportScheduled = false
            self.reportLoss()
        }
        producer.flush { self.conclude() }
    }

    private func reportLoss() {
        guard let (line, error) = lossReason.take() else { return }
        progress.clear()
        let advice = error.code == .recordTooLarge ? "; \(messages.requestSizeOption) allows more" : ""
        session.report(ClientError(error.code, "line \(line): \(error)"), advice)
    }

    private func interrupted() {
        hasInputEnded = true
        if isInterrupted {
            // Closing the producer reports all unfinished lines as lost. The last of them ends the command.
            isGivenUp = true
            return producer.close()
        }
        isInterrupted = true
        progress.clear()
        if transactions != nil {
            session.terminal.writeError("\nWaiting until the transaction has ended; press Ctrl-C again to give up.\n")
            return conclude()
        }
        session.terminal.writeError(
            "\nWaiting until all lines that were read are written; press Ctrl-C again to give up.\n")
        producer.flush { self.conclude() }
    }

    /// Ends the transaction, if there is one, and then the command, unless there is more to read.
    private func conclude() {
        guard let transactions else { return endWhenSent() }
        guard !transactions.isEnding, !hasEnded else { return }
        if isInterrupted || hasInputFailed || lines.firstLost != nil {
            reportLoss()
            return transactions.abort { self.end() }
        }
        let isLast = hasInputEnded
        transactions.commit(through: lineNumber, recordCount: recordCount) {
            // An interrupt during the last commit came too late to change anything.
            if isLast { self.isInterrupted = false }
            if self.hasInputEnded || transactions.failure != nil { self.end() } else { self.sendLines() }
        }
    }

    /// Ends the command once its records have left this process. With acks=0 they could otherwise be lost:
    ///
    /// 1. The producer reports a record as written when its request is queued at the connection.
    /// 2. The command ends in the same tick, and closing the client drops what is queued.
    ///
    /// A leader handles the requests of a connection in order, so its response to a later request shows that it has them.
    private func endWhenSent() {
        guard producer.configuration.acks == .none, !isGivenUp, !places.isEmpty else { return end() }
        session.onInterrupt = {
            self.isInterrupted = true
            self.end()
        }
        let partitions = places.keys.map { TopicPartition(topic: parser.topic, partition: $0) }
        session.client.offsets(of: partitions, at: .latest, isolationLevel: .readUncommitted) { result in
            if case .failure(let error) = result { self.session.terminal.warn("the last lines may be lost: \(error)") }
            self.end()
        }
    }

    private func end() {
        guard !hasEnded else { return }
        hasEnded = true
        if isInterrupted { finish() } else { expiry.whenSettled(finish) }
    }

    private func finish() {
        progress.clear()
        reportLoss()
        if !messages.isQuiet, transactions?.conclusion == nil { session.terminal.writeError("\(summary)\n") }
        if let conclusion = transactions?.conclusion ?? lines.conclusion {
            session.terminal.writeError("\(conclusion)\n")
        }
        let isFailure = hasInputFailed || lines.firstLost != nil && !isGivenUp
        if isFailure { TypedLine.discardRest() }
        completion?(transactions?.failure ?? (isFailure ? .failure : isInterrupted ? .interrupted : .success))
    }

    private var summary: String {
        var text = "\(counted(lines.writtenCount, "record")) written to \(parser.topic)"
        let places = places.sorted { $0.key < $1.key }.map { (partition, range) in
            if range.first < 0 { return "partition \(partition)" }
            let offsets = range.first == range.last ? "\(range.first)" : "\(range.first)–\(range.last)"
            return "partition \(partition): \(offsets)"
        }
        if !places.isEmpty, places.count <= 8 { text += " (\(places.joined(separator: ", ")))" }
        if let transactions { text += ", committed in \(counted(transactions.committedCount, "transaction"))" }
        if isInterrupted, lines.firstLost == nil { text += "; line \(lineNumber) was the last one read" }
        return text
    }
}

/// Reads from standard input. Blocks until there is some input; the result is empty at the end.
private func readPiece(_ size: Int) -> Result<[UInt8], SystemError> {
    var code: Int32 = 0
    let bytes = [UInt8](unsafeUninitializedCapacity: size) { destination, count in
        while true {
            let received = read(0, destination.baseAddress, destination.count)
            if received >= 0 {
                count = received
                return
            }
            if errno != EINTR {
                code = errno
                return
            }
        }
    }
    return code == 0 ? .success(bytes) : .failure(SystemError("read", code: code))
}
