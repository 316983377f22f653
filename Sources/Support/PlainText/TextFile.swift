import Glibc

/// Reads a whole text file. Also works for files in `/proc`, whose reported size is 0.
package func readText(_ path: String) throws(UnreadableFile) -> String {
    String(decoding: try readBytes(path), as: UTF8.self)
}

/// Reads a whole file.
package func readBytes(_ path: String) throws(UnreadableFile) -> [UInt8] {
    guard let file = fopen(path, "r") else {
        throw UnreadableFile(path: path, reason: String(cString: strerror(errno)))
    }
    defer { fclose(file) }
    var bytes: [UInt8] = []
    var chunk = [UInt8](repeating: 0, count: 65_536)
    while true {
        let count = fread(&chunk, 1, chunk.count, file)
        if count == 0 {
            guard ferror(file) == 0 else { throw UnreadableFile(path: path, reason: String(cString: strerror(errno))) }
            break
        }
        bytes.append(contentsOf: chunk[..<count])
    }
    return bytes
}

package struct UnreadableFile: Error, CustomStringConvertible {
    package let path: String
    package let reason: String

    package init(path: String, reason: String) {
        self.path = path
        self.reason = reason
    }
    package var description: String { "\(path) cannot be read: \(reason)" }
}

/// Writes a file with this text. Replaces an existing file.
package func writeText(_ text: String, to path: String) throws(UnwritableFile) {
    guard let file = fopen(path, "w") else {
        throw UnwritableFile(path: path, reason: String(cString: strerror(errno)))
    }
    let bytes = Array(text.utf8)
    let isWritten = fwrite(bytes, 1, bytes.count, file) == bytes.count
    guard fclose(file) == 0, isWritten else {
        throw UnwritableFile(path: path, reason: String(cString: strerror(errno)))
    }
}

package struct UnwritableFile: Error, CustomStringConvertible {
    package let path: String
    package let reason: String
    package var description: String { "\(path) cannot be written: \(reason)" }
}
