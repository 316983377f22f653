import Foundation

/// The package as it lies on the disk.
struct Repository {
    static let root = URL(filePath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
        .deletingLastPathComponent()

    /// Every Swift file below `Sources`, `Tests` and `Tools`.
    static let swiftFiles: [SwiftFile] = ["Sources", "Tests", "Tools"].flatMap { readSwiftFiles(in: $0) }

    static func readSwiftFiles(in folder: String) -> [SwiftFile] {
        let names = FileManager.default.enumerator(atPath: root.appending(path: folder).path)
        return (names?.compactMap { $0 as? String } ?? []).filter { $0.hasSuffix(".swift") }.sorted().map { name in
            SwiftFile(path: "\(folder)/\(name)", text: text(of: "\(folder)/\(name)"))
        }
    }

    static let sources = swiftFiles.filter(\.isSource)

    /// The folders of the targets in `Sources`, by the targets' names. They lie in the folder of their layer, or of their feature.
    static let modules: [String: String] = {
        let layers = folders(in: "Sources").flatMap { $0 == "Sources/Features" ? folders(in: $0) : [$0] }
        return Dictionary(
            uniqueKeysWithValues: layers.flatMap(folders).map { (URL(filePath: $0).lastPathComponent, $0) })
    }()

    private static func folders(in path: String) -> [String] {
        let names = try? FileManager.default.contentsOfDirectory(atPath: root.appending(path: path).path)
        return (names ?? []).filter { !$0.contains(".") }.map { "\(path)/\($0)" }
    }

    /// The text of a file, empty if there is none.
    static func text(of path: String) -> String {
        (try? String(contentsOf: root.appending(path: path), encoding: .utf8)) ?? ""
    }
}
