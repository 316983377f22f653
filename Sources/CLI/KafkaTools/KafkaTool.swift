import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaToolSyntax
import MartletPlainText

/// A tool of Kafka's or Confluent's image. The program acts as one when it is started by that name, through a link.
package struct KafkaTool {
    private let name: String
    private let command: any ToolCommand.Type

    /// - Parameter programPath: the first word of the command line. Nil is returned unless it ends with the name of a tool.
    package init?(programPath: String) {
        let file = programPath.split(separator: "/").last ?? ""
        name = String(file.hasSuffix(".sh") ? file.dropLast(3) : file)
        switch name {
        case "kafka-topics": command = TopicsTool.self
        case "kafka-broker-api-versions": command = BrokerApiVersionsTool.self
        case "kafka-console-producer": command = ConsoleProducerTool.self
        case "kafka-console-consumer": command = ConsoleConsumerTool.self
        case "kafka-configs": command = ConfigsTool.self
        case "kafka-acls": command = AclsTool.self
        case "kafka-consumer-groups": command = ConsumerGroupsTool.self
        case "cub": command = KafkaReadyTool.self
        default: return nil
        }
    }

    /// Runs the tool with the words after its name, and returns the exit status.
    package func run(_ words: [String], version: String, terminal: Terminal) -> ExitCode {
        let invocation: any ToolCommand
        do {
            let arguments = try ToolArguments(words, options: options)
            if arguments.has("help") { return terminal.show(help) }
            if arguments.has("version") { return terminal.show("\(version)\n") }
            if !command.takesOperands, !arguments.operands.isEmpty {
                terminal.warn("these words belong to no option, and are ignored: \(arguments.operands)")
            }
            invocation = try command.init(arguments)
        } catch {
            terminal.writeError("\(name): \((error as? ValidationError)?.message ?? "\(error)")\n")
            return command.usageStatus
        }
        do {
            try invocation.run()
            return .success
        } catch let status as ExitCode {
            return status
        } catch {
            terminal.writeError("\(name): \(error)\n")
            return .failure
        }
    }

    private var options: [ToolOption] {
        command.options + [
            ToolOption("help", .flag, aliases: ["h"], help: "Print this text."),
            ToolOption("version", .flag, help: "Print Martlet's version."),
        ]
    }

    private var help: String {
        var table = TextTable(["option", "description"], overflow: .wrap)
        for option in options where option.kind != .unsupported {
            let names = ([option.name] + option.aliases).map { $0.count == 1 ? "-\($0)" : "--\($0)" }
            let value = option.kind == .flag ? "" : option.kind == .optionalValue ? " [VALUE]" : " VALUE"
            table.append([names.joined(separator: ", ") + value, option.help])
        }
        return "\(name), as Martlet serves it. \(command.summary)\n\n\(table.fitted)"
    }
}
