import MartletAdminCore
import MartletKafkaToolSyntax

/// What a call of `kafka-configs` is about: one part, or a user and a client together.
struct ConfigEntity {
    /// The raw value is that of `--entity-type`.
    enum Kind: String, CaseIterable {
        case topics, brokers, groups, users, clients, ips
        case brokerLoggers = "broker-loggers"
        case clientMetrics = "client-metrics"

        static var names: String { allCases.map(\.rawValue).joined(separator: ", ") }

        /// The word in messages.
        var singular: String { String(rawValue.dropLast()) }

        /// The option that names one entity.
        var option: String { self == .clientMetrics ? rawValue : singular }

        /// Nil for the kinds that have settings in place of quotas.
        var quotaKind: QuotaEntityKind? {
            switch self {
            case .users: .user
            case .clients: .clientId
            case .ips: .ip
            case .topics, .brokers, .groups, .brokerLoggers, .clientMetrics: nil
            }
        }

        var hasDefault: Bool { self == .brokers || quotaKind != nil }
    }

    enum Selection: Equatable {
        case named(String)
        /// What holds for all that have no value of their own.
        case defaults
        /// Each entity of the kind. Only descriptions can have this.
        case each
    }

    struct Part {
        let kind: Kind
        let selection: Selection
    }

    static var options: [ToolOption] {
        var options = [
            ToolOption("entity-type", .values, help: "One of \(Kind.names)."),
            ToolOption("entity-name", .values, help: "The name for the corresponding --entity-type."),
            ToolOption("entity-default", .flag, help: "In place of a name: the default of all such entities."),
        ]
        for kind in Kind.allCases {
            let help = "Short for the type \(kind.rawValue) and"
            options.append(ToolOption(kind.option, .value, help: "\(help) a name."))
            if kind.hasDefault {
                options.append(ToolOption("\(kind.singular)-defaults", .flag, help: "\(help) its default."))
            }
        }
        return options
    }

    /// Never empty.
    let parts: [Part]
    var first: Part { parts[0] }

    init(_ arguments: ToolArguments) throws(ToolError) {
        let general = try Self.partsOfGeneralOptions(arguments)
        let short = Self.partsOfShortOptions(arguments)
        guard general.isEmpty || short.isEmpty else {
            throw ToolError("--entity-{type,name,default} should not be used in conjunction with specific entity flags")
        }
        parts = general + short
        guard !parts.isEmpty else { throw ToolError("At least one entity type must be specified") }
        guard parts.count == 1 || parts.count == 2 && Set(parts.map(\.kind)) == [.users, .clients] else {
            throw ToolError("Only 'users' and 'clients' entity types may be specified together")
        }
        for part in parts {
            if part.selection == .named("") { throw ToolError("An entity name must not be empty") }
            if part.selection == .defaults, !part.kind.hasDefault {
                throw ToolError("--entity-default must not be specified for \(part.kind.rawValue)")
            }
        }
    }

    /// The entity of a request about quotas, without the parts that stand for each entity.
    var quotaEntity: QuotaEntity {
        var entity: QuotaEntity = [:]
        for part in parts {
            guard let kind = part.kind.quotaKind else { continue }
            switch part.selection {
            case .named(let name): entity.updateValue(name, forKey: kind)
            case .defaults: entity.updateValue(nil, forKey: kind)
            case .each: break
            }
        }
        return entity
    }

    /// The owner of settings that is selected; nil for quotas, and if each entity is selected.
    func settingsOwner() throws(ToolError) -> SettingsOwner? {
        switch (first.kind, first.selection) {
        case (.topics, .named(let name)): .topic(name)
        case (.groups, .named(let name)): .group(name)
        case (.clientMetrics, .named(let name)): .clientMetrics(name)
        case (.brokers, .named(let name)): .broker(try Self.brokerID(name))
        case (.brokers, .defaults): .brokerDefaults
        case (.brokerLoggers, .named(let name)): .brokerLoggers(try Self.brokerID(name))
        case (.brokerLoggers, _): throw ToolError("An entity name must be specified for broker-loggers")
        default: nil
        }
    }

    private static func brokerID(_ name: String) throws(ToolError) -> Int32 {
        guard let id = Int32(name) else {
            throw ToolError("The entity name must be a valid integer broker id, but it is: \(name)")
        }
        return id
    }

    /// The first name or default belongs to the first type, and the second to the second.
    private static func partsOfGeneralOptions(_ arguments: ToolArguments) throws(ToolError) -> [Part] {
        var selections = arguments.given.compactMap { option -> Selection? in
            switch option.name {
            case "entity-name": .named(option.value)
            case "entity-default": .defaults
            default: nil
            }
        }[...]
        var parts: [Part] = []
        for type in arguments.values("entity-type") {
            guard let kind = Kind(rawValue: type) else {
                throw ToolError("The entity type \(type) is not supported in Martlet's image, only \(Kind.names)")
            }
            parts.append(Part(kind: kind, selection: selections.popFirst() ?? .each))
        }
        guard selections.isEmpty else { throw ToolError("More entity names specified than entity types") }
        return parts
    }

    private static func partsOfShortOptions(_ arguments: ToolArguments) -> [Part] {
        var parts: [Part] = []
        for kind in Kind.allCases {
            if let name = arguments.value(kind.option) { parts.append(Part(kind: kind, selection: .named(name))) }
            if kind.hasDefault, arguments.has("\(kind.singular)-defaults") {
                parts.append(Part(kind: kind, selection: .defaults))
            }
        }
        return parts
    }
}
