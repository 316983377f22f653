import MartletAdminCore
import MartletArgumentParsing

/// The options that name the owner of settings: a topic, a group, a broker, all brokers, or a broker's loggers.
struct ResourceOptions: ParsableArguments {
    @Option(name: .long(short: "t"), valueName: "NAME", kind: .topic, help: "The settings of this topic.")
    var topic: String?
    @Option(
        name: .long(short: "g"), valueName: "NAME", kind: .group,
        help: "The settings of this group. They apply if the broker assigns its partitions. The group need not exist.")
    var group: String?
    @Option(valueName: "ID", help: "The settings of this broker, or of all brokers with 'default'.")
    var broker: BrokerArgument?
    @Option(valueName: "ID", help: "The log levels of this broker.")
    var logger: Int32?

    func validate() throws {
        let given = [topic != nil, group != nil, broker != nil, logger != nil].filter { $0 }.count
        guard given == 1 else {
            throw ValidationError(
                given == 0 ? "no topic, group or broker is given" : "these options exclude each other",
                hint: "Give one of --topic NAME, --group NAME, --broker ID, --broker default, --logger ID.")
        }
        if let topic, topic.isEmpty { throw ValidationError("--topic has no name") }
        if let group, group.isEmpty { throw ValidationError("--group has no name") }
    }

    /// The owner that the options name. `validate` has checked that there is exactly one.
    var resource: SettingsOwner {
        if let topic { return .topic(topic) }
        if let group { return .group(group) }
        if let logger { return .brokerLoggers(logger) }
        return broker?.id.map(SettingsOwner.broker) ?? .brokerDefaults
    }
}

/// A broker's ID, or `default` for all brokers.
struct BrokerArgument: ExpressibleByArgument {
    /// Nil for all brokers.
    let id: Int32?

    init(argument: String) throws(InvalidArgument) {
        if argument == "default" {
            id = nil
        } else if let number = Int32(argument), number >= 0 {
            id = number
        } else {
            throw InvalidArgument("must be a broker's id, or default")
        }
    }

    var argumentText: String { id.map { "\($0)" } ?? "default" }
}
