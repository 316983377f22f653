import MartletBytes
import MartletCollections
import MartletRegistryProtocol
import MartletSchemaCore

extension RegistryImage {
    /// A line for each thing of this registry that would not work in a mirror of it. This parses all schemas that are not deleted.
    public func mirroringLimitations() -> [String] {
        let parser = SchemaParser()
        var lines: [String] = []
        for subject in subjects.keys.sorted() {
            for version in versions(of: subject) {
                do throws(SchemaError) {
                    _ = try parser.parse(version, of: self)
                } catch {
                    lines.append(
                        "\(version.key) is mirrored, but clients cannot register it or look it up here: \(error.description)"
                    )
                }
            }
        }
        for scope in modes.keys.sorted() {
            guard let mode = modes[scope], mode != .readWrite else { continue }
            let owner = scope.description.isEmpty ? "the registry" : "'\(scope)'"
            lines.append("the mode \(mode.rawValue) of \(owner) is not mirrored")
        }
        return lines
    }
}
