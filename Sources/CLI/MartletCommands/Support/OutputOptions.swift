import MartletArgumentParsing
import MartletTextFormats

/// For commands that say what they have done, as text or as JSON.
struct OutputOptions: ParsableArguments {
    @Flag(help: "Write one JSON object per line.")
    var json = false

    func choose(_ text: String, object: JSON) -> String { json ? "\(object)\n" : text }

    /// - Parameters:
    ///   - result: what has happened, such as `deleted`.
    ///   - subject: to what.
    func choose(_ text: String, result: String, of subject: JSON?) -> String {
        choose(text, object: .object([JSON.Member("result", .string(result))] + (subject?.members ?? [])))
    }

    func choose(_ text: String, result: String, _ subject: KeyValuePairs<String, JSON?> = [:]) -> String {
        choose(text, result: result, of: JSON(members: subject))
    }
}
