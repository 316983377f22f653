import MartletArgumentParsing

extension ValueKind {
    static let topic = dynamic("topic")
    static let group = dynamic("group")
}

/// Answers a shell that asks for the names of topics or groups.
enum NameCompletion {
    private static let clusterOptions = ["-b", "--bootstrap", "--bootstrap-server", "--command-config", "--profile"]

    /// The command line that lists the names in the cluster which the typed words choose.
    ///
    /// - Parameter request: the kind of names, then the typed words.
    static func arguments(for request: ArraySlice<String>) -> [String] {
        var arguments = request.prefix(1) + ["list", "--timeout", "2"]
        for (previous, word) in zip(request, request.dropFirst()) {
            if clusterOptions.contains(previous) {
                arguments += [previous, word]
            } else if clusterOptions.contains(where: { word.hasPrefix($0 + "=") }) {
                arguments.append(word)
            }
        }
        return Array(arguments)
    }
}
