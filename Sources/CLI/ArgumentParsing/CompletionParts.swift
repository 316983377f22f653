// Parts that the completion scripts of all shells share.

extension CommandDeclaration {
    /// This command and all below it, each before its own subcommands.
    var family: [CommandDeclaration] { [self] + subcommands.flatMap(\.family) }

    /// The options and flags of the command and of its variants, each name once. The option that selects a variant may
    /// come last, so all of them can be valid anywhere.
    var switches: [ParameterDeclaration] {
        var switches: [ParameterDeclaration] = []
        for parameter in parameters + variants.flatMap({ $0.command.parameters }) where !parameter.isArgument {
            if !switches.contains(where: { $0.name == parameter.name }) { switches.append(parameter) }
        }
        return switches
    }

    var arguments: [ParameterDeclaration] { parameters.filter(\.isArgument) }

    /// The name of the command's shell function.
    var functionName: String { "_" + path.joined(separator: "_").replacing("-", with: "_") }
}

extension ParameterDeclaration {
    var isArgument: Bool { if case .argument = role { true } else { false } }
    var isOption: Bool { if case .option = role { true } else { false } }

    /// The long names that completion offers, with their dashes.
    var offeredNames: [String] {
        switch role {
        case .argument: []
        case .option: ["--\(name)"]
        case .flag(let negativeName): ["--\(name)"] + (negativeName.map { ["--\($0)"] } ?? [])
        }
    }

    /// The summary up to the end of its first sentence, without the full stop: short enough to be shown beside a
    /// completion.
    var shortSummary: String {
        let end = summary.firstRange(of: ". ")?.lowerBound ?? summary.endIndex
        let sentence = summary[..<end]
        return String(sentence.hasSuffix(".") ? sentence.dropLast() : sentence)
    }
}

extension ValueKind {
    /// Whether completion can offer values of this kind.
    var isOffered: Bool {
        switch self {
        case .text, .number: false
        case .file, .directory, .choice, .dynamic: true
        }
    }
}

/// `text` as one word for bash and zsh.
func singleQuoted(_ text: String) -> String { "'\(text.replacing("'", with: #"'\''"#))'" }
