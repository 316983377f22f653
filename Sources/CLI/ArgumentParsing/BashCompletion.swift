/// Completion for bash 4.4 and later. The script can be loaded by the package bash-completion, but does not need it.
struct BashCompletion {
    let root: CommandDeclaration

    var script: String {
        """
        # bash completion for \(root.fullName), made by '\(root.fullName) completion bash'

        \(root.functionName)() {
            local current=${COMP_WORDS[COMP_CWORD]} previous=${COMP_WORDS[COMP_CWORD - 1]}
            local command='\(root.fullName)' word options= values= paths= dynamic= words
            COMPREPLY=()
            # The equals sign is a word of its own in --option=value.
            if [[ $current == '=' ]]; then
                current=
            elif [[ $previous == '=' && $COMP_CWORD -gt 2 ]]; then
                previous=${COMP_WORDS[COMP_CWORD - 2]}
            fi
            for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
                case "$command/$word" in
                    \(descents)) command+=" $word" ;;
                    */help) ;;
                    *) break ;;
                esac
            done
            case "$command" in
        \(root.family.map(branch).joined(separator: "\n"))
            esac
            if [[ $current == -* ]]; then
                mapfile -t COMPREPLY < <(compgen -W "$options" -- "$current")
            elif [[ -n $dynamic ]]; then
                # COMP_WORDS is split at colons, and compgen would expand the values.
                read -ra words <<< "${COMP_LINE//[\\"\\']/}"
                words=("${words[@]/#\\~/$HOME}")
                while IFS= read -r word; do
                    printf -v word %q "$word"
                    [[ $word == "$current"* ]] && COMPREPLY+=("$word")
                done < <("${words[0]}" \(Completion.request) "$dynamic" "${words[@]:1}" 2> /dev/null)
            elif [[ -n $paths ]]; then
                compopt -o filenames 2> /dev/null
                mapfile -t COMPREPLY < <(compgen "$paths" -- "$current")
            else
                mapfile -t COMPREPLY < <(compgen -W "$values" -- "$current")
            fi
        }

        complete -F \(root.functionName) \(root.fullName)

        """
    }

    /// Shell patterns `COMMAND/SUBCOMMAND` for all commands with subcommands.
    private var descents: String {
        let steps = root.family.flatMap { command in
            command.subcommands.map { "'\(command.fullName)/\($0.configuration.commandName)'" }
        }
        return steps.isEmpty ? "''" : steps.joined(separator: " | ")
    }

    private func branch(_ command: CommandDeclaration) -> String {
        command.subcommands.isEmpty ? leaf(command) : group(command)
    }

    private func group(_ command: CommandDeclaration) -> String {
        let names = command.subcommands.map(\.configuration.commandName) + ["help"]
        let options = command.configuration.version.isEmpty ? "--help" : "--help --version"
        return """
                    '\(command.fullName)')
                        values='\(names.joined(separator: " "))' options='\(options)'
                        ;;
            """
    }

    private func leaf(_ command: CommandDeclaration) -> String {
        let options = command.switches.flatMap(\.offeredNames) + ["--help"]
        var lines = ["        '\(command.fullName)')", "            case \"$previous\" in"]
        for option in command.switches where option.isOption {
            let names = (option.short.map { ["-\($0)"] } ?? []) + ([option.name] + option.aliases).map { "--\($0)" }
            let pattern = names.joined(separator: " | ")
            lines.append("                \(pattern)) \(assignments(option.valueKind))\(offer(option.valueKind)) ;;")
        }
        let argument = command.arguments.first.map { offer($0.valueKind) } ?? ""
        lines.append("                *) options='\(options.joined(separator: " "))'\(argument) ;;")
        lines += ["            esac", "            ;;"]
        return lines.joined(separator: "\n")
    }

    /// The assignment that removes the options from the completions, because only a value can follow an option.
    private func assignments(_ kind: ValueKind) -> String { kind.isOffered ? "options=" : ":" }

    private func offer(_ kind: ValueKind) -> String {
        switch kind {
        case .text, .number: ""
        case .dynamic(let name): " dynamic=\(name)"
        case .file: " paths=-f"
        case .directory: " paths=-d"
        case .choice(let words): " values=\(singleQuoted(words.joined(separator: " ")))"
        }
    }
}
