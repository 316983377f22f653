/// A mounted file system, from a line of `/proc/self/mountinfo`.
package struct Mount: Sendable, Equatable {
    package let point: String
    /// The type of the file system, such as `ext4` or `tmpfs`.
    package let type: String
    /// The device, such as `/dev/sda1`.
    package let source: String
    /// The options of the mount and of the file system.
    package let options: Set<String>
    package var isReadOnly: Bool { options.contains("ro") }

    /// Returns the mount that `path` is on. The path must not contain symbolic links.
    package static func holding(_ path: String, in mountinfo: String) -> Mount? {
        var best: Mount?
        for line in mountinfo.split(separator: "\n") {
            guard let mount = Mount(line), mount.holds(path) else { continue }
            // If two file systems are mounted on the same point, the later one hides the other.
            if mount.point.utf8.count >= best?.point.utf8.count ?? 0 { best = mount }
        }
        return best
    }

    /// `36 35 98:0 /root /point rw,noatime master:1 - ext4 /dev/root rw,errors=continue`
    private init?(_ line: Substring) {
        let words = line.split(separator: " ")
        guard let dash = words.firstIndex(of: "-"), dash >= 6, words.count > dash + 2 else { return nil }
        point = Mount.unescaped(words[4])
        type = String(words[dash + 1])
        source = Mount.unescaped(words[dash + 2])
        let ofFileSystem = words.count > dash + 3 ? words[dash + 3].split(separator: ",") : []
        options = Set((words[5].split(separator: ",") + ofFileSystem).map(String.init))
    }

    private func holds(_ path: String) -> Bool { point == "/" || path == point || path.hasPrefix(point + "/") }

    /// Replaces escaped characters, such as `\040` for a space.
    private static func unescaped(_ word: Substring) -> String {
        var bytes: [UInt8] = []
        var rest = word.utf8
        while let byte = rest.popFirst() {
            if byte == UInt8(ascii: "\\"), let code = UInt8(String(decoding: rest.prefix(3), as: UTF8.self), radix: 8) {
                bytes.append(code)
                rest = rest.dropFirst(3)
            } else {
                bytes.append(byte)
            }
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}
