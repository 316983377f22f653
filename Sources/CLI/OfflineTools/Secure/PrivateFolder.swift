import Glibc
import MartletFiles
import MartletPlainText
import MartletTextFormats

/// A folder with keys and settings. It is created with its first file.
struct PrivateFolder {
    let path: String
    /// The group that may read the files; nil if only their owner may.
    var readers: gid_t?

    /// The path of a file in the folder.
    subscript(name: String) -> String { "\(path)/\(name)" }

    func subfolder(_ name: String) -> PrivateFolder { PrivateFolder(path: self[name], readers: readers) }

    func has(_ name: String) -> Bool { access(self[name], F_OK) == 0 }

    func read(_ name: String) throws -> String {
        try name.hasSuffix(".properties") ? readPropertiesText(self[name]) : readText(self[name])
    }

    func readIfPresent(_ name: String) throws -> String? { has(name) ? try read(name) : nil }

    func copy(_ names: [String], from source: PrivateFolder) throws {
        for name in names { try write(source.read(name), to: name) }
    }

    /// Replaces a file as a whole, since a running program may read it. A file that has this text already is not touched.
    func write(_ text: String, to name: String) throws {
        guard try readIfPresent(name) != text else { return }
        let files = RealFileSystem()
        let draft = ".\(name).unfinished"
        try create()
        try remove(draft)
        let file = try files.open(self[draft], .createPrivate)
        try file.writeAll(Array(text.utf8), at: 0)
        try share(self[draft], mode: 0o640)
        try file.sync()
        try files.rename(self[draft], to: self[name])
        try files.syncDirectory(path)
    }

    func remove(_ name: String) throws {
        if has(name) { try RealFileSystem().removeFile(self[name]) }
    }

    /// Keeps other commands out until the result is released.
    func lock() throws -> any FileLock {
        try create()
        guard let lock = try RealFileSystem().lock(self[".lock"]) else {
            throw SetupError("another command is working in \(path)")
        }
        return lock
    }

    private func create() throws {
        let mask = umask(readers == nil ? 0o077 : 0o022)
        defer { umask(mask) }
        try RealFileSystem().createDirectory(path)
    }

    private func share(_ file: String, mode: mode_t) throws {
        guard let readers else { return }
        guard chown(file, geteuid(), readers) == 0 else { throw FileError("chown", file, code: errno) }
        guard chmod(file, mode) == 0 else { throw FileError("chmod", file, code: errno) }
    }
}

/// Reads a password as a broker does: it is the first line of its file.
package func readPassword(_ path: String) throws -> String { try readText(path).firstNonblankLine }
