/// An option of one of Kafka's tools.
package struct ToolOption: Sendable {
    package enum Kind: Sendable {
        case flag
        /// Needs a value, and may be given once.
        case value
        /// Needs a value, and may be given several times.
        case values
        /// Takes the next word as its value, unless that is an option. Without a value it has the empty text.
        case optionalValue
        /// Kafka's tool has or had it, and this one refuses it. Its `help` says what to do instead.
        case unsupported
    }

    /// Without dashes.
    package let name: String
    package let kind: Kind
    /// Other names, such as those of earlier versions of Kafka.
    package let aliases: [String]
    package let help: String

    package init(_ name: String, _ kind: Kind, aliases: [String] = [], help: String) {
        self.name = name
        self.kind = kind
        self.aliases = aliases
        self.help = help
    }
}
