import BrokerLinks
import CommandLine
import Configuration

/// A file with the properties of Kafka's clients. Those that commands have no use for are ignored.
struct ClientSettings {
    private var values: [String: String] = [:]
    private(set) var security = LinkSecurity.plaintext

    init() {}

    init(path: String) throws {
        do {
            for entry in try PropertiesFile(readText(path)).entries { values[entry.key] = entry.value.trimmed }
            security = try LinkSecurity(clientProperties: values)
        } catch let error as UnreadableFile {
            throw ValidationError("\(error)")
        } catch let error as PropertiesFile.InvalidEscape {
            throw ValidationError("\(path), line \(error.line): \\u needs four hexadecimal digits")
        } catch {
            throw ValidationError("\(path): \(error)")
        }
    }

    subscript(key: String) -> String? { values[key] }
}
