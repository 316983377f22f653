/// What the conformance suite has recorded: Kafka's responses, the traffic of real clients, and encoded messages.
package enum ConformanceData {
    /// The absolute path of `Tests/Conformance`.
    package static var folder: String {
        let file: String = #filePath
        let tests: [Substring] = Array(file.split(separator: "/" as Character).dropLast(3))
        return "/" + tests.joined(separator: "/") + "/Conformance"
    }
}
