/// Writes the list of all generated messages, which the tests use.
enum MessageListCode {
    static func file(_ schemas: [Schema]) -> String {
        var source = SourceText()
        MessageCode.banner(of: "all of Protocol", into: &source)
        source.line("import MartletKafkaProtocol")
        source.line("import MartletKafkaMessages")
        source.line()
        source.line("package let allMessages: [any KafkaMessage.Type] = [")
        for schema in schemas where schema.code == .generated {
            for message in schema.messages { source.line("    \(message.name).self,") }
        }
        source.line("]")
        return source.text
    }
}
