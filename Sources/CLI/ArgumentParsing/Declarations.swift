/// The description of a command, from which help, completion scripts and manual pages are made.
public struct CommandDeclaration: Sendable {
    /// The words of the command line that select the command, beginning with the program's name.
    public let path: [String]
    public let configuration: CommandConfiguration
    public let parameters: [ParameterDeclaration]

    /// Read at each use: reflecting all commands would take most of the time of a program's start.
    public var subcommands: [CommandDeclaration] {
        configuration.subcommands.map { CommandDeclaration(of: $0, parents: path) }
    }

    /// The other forms of the command, sorted by the options that select them.
    var variants: [(option: String, command: CommandDeclaration)] {
        let parents = Array(path.dropLast())
        return configuration.variants.sorted { $0.key < $1.key }.map {
            (option: $0.key, command: CommandDeclaration(of: $0.value, parents: parents))
        }
    }

    /// `path` as one text, as it is typed.
    public var fullName: String { path.joined(separator: " ") }

    public init(of command: any ParsableCommand.Type, parents: [String] = []) {
        configuration = command.configuration
        path = parents + [configuration.commandName]
        parameters = declaredParameters(of: command.init()).map(\.declaration)
    }
}

/// One option, flag or positional argument.
public struct ParameterDeclaration: Sendable {
    public enum Role: Sendable {
        /// `--name VALUE`
        case option
        /// `--name`; with a negative name when it can be turned off.
        case flag(negativeName: String?)
        /// A positional argument.
        case argument
    }

    public let role: Role
    /// The long name without dashes; for an argument, the property's name.
    public let name: String
    public let short: Character?
    /// Further long names, which help does not show.
    public let aliases: [String]
    /// The placeholder in help: `HOST:PORT`.
    public let valueName: String
    public let valueKind: ValueKind
    public let summary: String
    /// The default as it would be typed; nil if help shows no default.
    public let defaultText: String?
    public let isRequired: Bool
    public let isRepeated: Bool
    /// The heading under which help shows the parameter. If empty, it is shown among the command's own parameters.
    public var section: String = ""

    /// Whether `--name` selects this parameter.
    func responds(to name: String) -> Bool { self.name == name || aliases.contains(name) }

    /// The name in messages: `--partitions`, or `TOPIC`.
    public var displayName: String {
        if case .argument = role { return valueName }
        return "--\(name)"
    }
}

/// A parameter of a command's instance: its declaration, and the storage for its value.
struct DeclaredParameter {
    var declaration: ParameterDeclaration
    let storage: any ParameterStorage
}

/// The storage of a property wrapper, which the parser fills.
protocol ParameterStorage: AnyObject {
    /// Stores the value of an option or argument; for a flag, "true" or "false".
    func accept(_ text: String) throws(InvalidArgument)
    /// Whether the property can be read, because it has a default or was given.
    var hasValue: Bool { get }
}

/// A property wrapper that stands for one parameter.
protocol ParameterProperty {
    func declared(property: String) -> DeclaredParameter
}

/// A property wrapper that stands for a group of parameters.
protocol ParameterGroup {
    var title: String { get }
    var members: any ParsableArguments { get }
    func validateMembers() throws
}

/// The parameters that an instance declares, in the order of its properties. They share storage with the instance.
func declaredParameters(of arguments: any ParsableArguments) -> [DeclaredParameter] {
    var found: [DeclaredParameter] = []
    for child in Mirror(reflecting: arguments).children {
        // The stored property behind `@Option var name` is called `_name`.
        let property = String((child.label ?? "").drop { $0 == "_" })
        if let parameter = child.value as? any ParameterProperty {
            found.append(parameter.declared(property: property))
        } else if let group = child.value as? any ParameterGroup {
            for var member in declaredParameters(of: group.members) {
                if member.declaration.section.isEmpty { member.declaration.section = group.title }
                found.append(member)
            }
        }
    }
    return found
}

/// Runs `validate()` of every option group of an instance.
func validateGroups(of arguments: any ParsableArguments) throws {
    for child in Mirror(reflecting: arguments).children {
        if let group = child.value as? any ParameterGroup { try group.validateMembers() }
    }
}
