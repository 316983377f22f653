import MartletArgumentParsing

/// For commands that only preview their changes unless they get `--execute`.
struct ExecutionOptions: ParsableArguments {
    @Flag(help: "Show what would be done, and change nothing. This is the default.")
    var dryRun = false
    @Flag(help: "Make the changes.")
    var execute = false

    func validate() throws {
        if dryRun, execute { throw ValidationError("--dry-run and --execute exclude each other") }
    }
}
