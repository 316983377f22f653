import MartletArgumentParsing

struct AclCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "acl", abstract: "Show and change who may do what",
            discussion: """
                The rules are Kafka's ACLs. What no rule allows is refused, and a rule that denies wins over all that allow. \
                A pattern is a name, or a prefix with * at its end; always quote it, or the shell may put names of files there.
                """,
            examples: [
                Example(
                    "let alice read topics in groups of her own",
                    "martlet acl grant alice reader 'orders.*' --group 'billing*'"),
                Example("see which rule decides", "martlet acl explain alice write orders"),
            ],
            subcommands: [
                AclGrantCommand.self, AclDenyCommand.self, AclRevokeCommand.self, AclListCommand.self,
                AclExplainCommand.self,
                AclSuggestCommand.self,
            ])
    }
}
