import MartletKafkaToolSyntax

/// A command line for Kafka's tools, with one word in each line. Its operands are the input of a console producer.
enum ToolTexts {
    private static let options = [
        ToolOption("add-config", .value, help: ""),
        ToolOption("reader-property", .values, aliases: ["property"], help: ""),
        ToolOption("state", .optionalValue, help: ""),
        ToolOption("sync", .flag, help: ""),
        ToolOption("zookeeper", .unsupported, help: ""),
    ]

    static func run(_ input: inout FuzzInput) {
        let words = input.rest.split(separator: UInt8(ascii: "\n")).map { String(decoding: $0, as: UTF8.self) }
        if let word = words.last {
            _ = JavaTime.milliseconds(word)
            _ = JavaTime.duration(word)
            _ = try? ReplicaAssignment.replicas(in: word)
        }
        guard let arguments = try? ToolArguments(words, options: options) else { return }
        if let entries = try? arguments.value("add-config").map(ConfigList.entries) {
            for value in entries.values { _ = try? ConfigList.credential(in: value) }
        }
        var properties = ToolProperties([:])
        for pair in arguments.values("reader-property") {
            let (key, value) = pair.splitAtEqualsSign()
            properties.remaining[key] = value
        }
        guard let reader = try? LineReader(taking: &properties) else { return }
        for operand in arguments.operands {
            let line = Array(operand.utf8)
            guard let parts = try? reader.parts(of: line) else { continue }
            guard !arguments.has("reader-property"), line.last != UInt8(ascii: "\r") else { continue }
            require(parts.value == line, "a plain line is changed")
        }
    }
}
