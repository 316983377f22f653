import MartletArgumentParsing
import MartletLogging

struct ServerCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "server", abstract: "Start a broker",
            discussion: """
                Settings come from --set, then the environment (MARTLET_LOG_RETENTION_MS for log.retention.ms), then \
                the file given by --config, then the defaults. They have Kafka's names. When clients can connect, the \
                broker prints 'martlet ready on HOST:PORT' on standard output. Logs go to standard error. SIGTERM \
                stops the broker cleanly.
                """,
            examples: [
                Example("for clients on this machine only", "martlet server --listen localhost:9092 --data ./data"),
                Example(
                    "for clients on other machines, which use the name broker-1",
                    "martlet server --listen 0.0.0.0:9092 --advertise broker-1:9092 --data /var/lib/martlet"),
                Example(
                    "keep records for a day",
                    "martlet server --listen localhost:9092 --data ./data --set log.retention.hours=24"),
                Example("a broker for one run of tests", "martlet server --ephemeral"),
            ],
            seeAlso: ["martlet topic create", "martlet produce", "martlet consume"])
    }

    @OptionGroup var broker: BrokerOptions
    @Flag(
        help: """
            For tests: take free ports and a temporary directory, print the addresses as one line of JSON, and stop \
            when the parent process ends. The directory is removed, and records are not synced.
            """)
    var ephemeral = false
    @Option(valueName: "FILE", kind: .file, help: "A file that has the addresses as JSON while clients can connect.")
    var readyFile: String?
    @Option(valueName: "LEVEL", help: "The lowest level that is logged.")
    var logLevel: LogLevelArgument = .info
    @Option(valueName: "FORMAT", help: "The format of log lines.")
    var logFormat: LogFormatArgument = .text

    func validate() throws {
        if ephemeral, broker.kafkaEnv { throw ValidationError("--ephemeral and --kafka-env exclude each other") }
    }

    func run() throws {
        LogSystem.shared.setLevel(logLevel.level)
        LogSystem.shared.setFormat(logFormat.format)
        try serve(broker, isEphemeral: ephemeral, readyFile: readyFile, logFormat: logFormat.format)
    }
}

/// A log level, by its name or by Kafka's name, in upper or lower case.
struct LogLevelArgument: ExpressibleByArgument {
    static let info = LogLevelArgument(level: .info)
    static var valueKind: ValueKind { .choice(LogLevel.allCases.map(\.name)) }

    let level: LogLevel
    var argumentText: String { level.name }

    /// Kafka's name of the level. Kafka has no `notice`, so INFO stands for it.
    var kafkaName: String {
        switch level {
        case .trace, .debug, .info, .error: level.name.uppercased()
        case .notice: "INFO"
        case .warning: "WARN"
        case .critical: "FATAL"
        }
    }

    private init(level: LogLevel) { self.level = level }

    init(argument: String) throws(InvalidArgument) {
        guard let level = LogLevel(name: argument) else {
            throw InvalidArgument("must be one of \(LogLevel.allCases.map(\.name).joined(separator: ", "))")
        }
        self.level = level
    }
}

enum LogFormatArgument: String, CaseIterable, ExpressibleByArgument {
    case text, json

    var format: LogFormat { self == .text ? .text : .json }
}
