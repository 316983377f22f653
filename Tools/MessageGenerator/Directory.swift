import Glibc

/// An error in reading or writing a file or directory.
struct DirectoryError: Error, CustomStringConvertible {
    var path: String
    var code = errno

    var description: String { "\(path): \(String(cString: strerror(code)))" }
}

/// The few file operations that the generator needs.
enum Directory {
    /// The message definitions in the folders of `path`, sorted by their names, which lack the suffix.
    static func readDefinitions(in path: String) throws(DirectoryError) -> [(name: String, text: String)] {
        let suffix = ".message"
        var files: [(name: String, text: String)] = []
        for folder in ["Kafka", "Martlet", "Records"] {
            for name in try list("\(path)/\(folder)") where name.hasSuffix(suffix) {
                files.append((String(name.dropLast(suffix.count)), try text(of: "\(path)/\(folder)/\(name)")))
            }
        }
        return files.sorted { $0.name < $1.name }
    }

    private static func list(_ path: String) throws(DirectoryError) -> [String] {
        guard let directory = opendir(path) else { throw DirectoryError(path: path) }
        defer { closedir(directory) }
        var names: [String] = []
        while let entry = readdir(directory) {
            let name = withUnsafeBytes(of: &entry.pointee.d_name) { bytes in
                String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
            }
            names.append(name)
        }
        return names
    }

    static func text(of path: String) throws(DirectoryError) -> String {
        guard let file = fopen(path, "r") else { throw DirectoryError(path: path) }
        defer { fclose(file) }
        var bytes: [UInt8] = []
        var chunk = [UInt8](repeating: 0, count: 65_536)
        while true {
            let count = fread(&chunk, 1, chunk.count, file)
            if count == 0 { break }
            bytes += chunk[..<count]
        }
        guard ferror(file) == 0 else { throw DirectoryError(path: path) }
        return String(decoding: bytes, as: UTF8.self)
    }

    static func write(_ text: String, to path: String) throws(DirectoryError) {
        guard let file = fopen(path, "w") else { throw DirectoryError(path: path) }
        var bytes = text
        let written = bytes.withUTF8 { fwrite($0.baseAddress, 1, $0.count, file) }
        guard fclose(file) == 0, written == text.utf8.count else { throw DirectoryError(path: path) }
    }

    /// Creates the directory if it is missing, and removes Swift files in it that are no longer generated.
    static func removeStale(in path: String, keeping kept: [String]) throws(DirectoryError) {
        guard mkdir(path, 0o755) == 0 || errno == EEXIST else { throw DirectoryError(path: path) }
        for name in try list(path) where name.hasSuffix(".swift") && !kept.contains("\(path)/\(name)") {
            guard unlink("\(path)/\(name)") == 0 else { throw DirectoryError(path: "\(path)/\(name)") }
        }
    }
}
