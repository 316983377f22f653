import MartletArgumentParsing

/// The forms of a list that gives a pipe or a file only names by default.
struct ListOptions: ParsableArguments {
    @Flag(name: .long(short: "l"), help: "Write the table also to a pipe or a file.")
    var long = false
    @Flag(help: "Write one JSON object per line.")
    var json = false

    func validate() throws {
        if long, json { throw ValidationError("--long and --json exclude each other") }
    }
}
