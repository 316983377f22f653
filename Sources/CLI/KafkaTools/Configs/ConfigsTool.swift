import MartletAdminCore
import MartletKafkaToolSyntax

/// `kafka-configs`.
struct ConfigsTool: ToolCommand {
    private enum Action {
        case alter(ConfigChange)
        case describeSettings(SettingsDescription)
        case describeQuotas(QuotaDescription)
    }

    static let summary = "Describes and changes settings, quotas and SCRAM passwords."
    static let options =
        ToolConnection.adminOptions + [
            ToolOption("describe", .flag, help: "Print what is set for the entity."),
            ToolOption("all", .flag, help: "Describe the settings that are not set for the entity itself, too."),
            ToolOption("alter", .flag, help: "Change the entity."),
            ToolOption("add-config", .value, help: "What to set: k1=v1,k2=[v1,v2]."),
            ToolOption("add-config-file", .value, help: "A properties file with what to set."),
            ToolOption("delete-config", .values, help: "What to remove: k1,k2."),
        ] + ConfigEntity.options

    private let connection: ToolConnection
    private let action: Action

    init(_ arguments: ToolArguments) throws {
        let entity = try ConfigEntity(arguments)
        try arguments.check("describe", excludes: ["add-config", "add-config-file", "delete-config"])
        if try arguments.exactlyOne(of: ["describe", "alter"]) == "alter" {
            action = .alter(try ConfigChange(of: entity, arguments: arguments))
        } else if entity.first.kind.quotaKind != nil {
            action = .describeQuotas(QuotaDescription(entity: entity))
        } else {
            action = .describeSettings(
                SettingsDescription(
                    kind: entity.first.kind, owner: try entity.settingsOwner(), includesAll: arguments.has("all")))
        }
        connection = try ToolConnection(admin: arguments)
    }

    func run() throws {
        try connection.run { session in
            switch action {
            case .alter(let change): try change.run(in: session)
            case .describeSettings(let description): try description.run(in: session)
            case .describeQuotas(let description): try description.run(in: session)
            }
        }
    }
}
