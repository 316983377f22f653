import ArgumentParsing
import Files
import Glibc
import MartletConfiguration
import PlainText
import RegularExpressions

extension BrokerOptions {
    /// The input for the broker's configuration: these options, the environment and the file.
    func configurationInput() throws(UnreadableFile) -> ConfigurationInput {
        var input = ConfigurationInput()
        input.environment = environment()
        input.suggest = nearest
        input.providerSystem = LocalProviderSystem()
        if let config { input.file = ConfigurationInput.File(path: config, text: try readText(config)) }
        input.arguments = settings.map { .init(key: $0.key, value: $0.value) }
        (input.listenAddress, input.advertisedAddress) = (listen, advertise)
        if let data {
            input.arguments.append(.init(key: "log.dirs", value: absolutePaths(data), option: "--data"))
        }
        return input
    }
}

private struct LocalProviderSystem: ProviderSystem {
    func read(_ path: String) throws -> String { try readText(path) }

    func realPath(_ path: String) -> String? { resolvedPath(path) }

    func matches(_ name: String, pattern: String) throws -> Bool {
        try RegularExpression(pattern, memoryLimit: 1 << 20).matches(name)
    }
}

/// Returns absolute paths for a list of directories, so that messages show where they are.
private func absolutePaths(_ list: String) -> String {
    list.split(separator: ",", omittingEmptySubsequences: false)
        .map { absolutePath(String($0.drop { $0 == " " })) }.joined(separator: ",")
}

private func environment() -> [String: String] {
    var variables: [String: String] = [:]
    var entry = environ
    while let line = entry.pointee {
        let text = String(cString: line)
        if let equals = text.firstIndex(of: "=") {
            variables[String(text[..<equals])] = String(text[text.index(after: equals)...])
        }
        entry += 1
    }
    return variables
}
