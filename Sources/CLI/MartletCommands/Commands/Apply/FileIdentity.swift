import Glibc
import MartletPlainText

/// Tells a file of declarations from the others that the cluster remembers by their paths.
struct FileIdentity {
    /// The name of a file that gives itself none. A pipe has none, since unrelated ones have the same path.
    let path: String?

    /// Links are not followed: the target of a file that Kubernetes has mounted changes with each version.
    ///
    /// - Parameter argument: `-` for standard input.
    init(ofFileAt argument: String) {
        var parts: [Substring] = []
        for part in absolutePath(argument).split(separator: "/") where part != "." {
            if part == ".." { _ = parts.popLast() } else { parts.append(part) }
        }
        let name = "/" + parts.joined(separator: "/")
        let isPipe = argument == "-" || name == "/dev/stdin" || name.hasPrefix("/dev/fd/") || name.hasPrefix("/proc/")
        path = isPipe ? nil : name
    }

    /// Whether this file may have been applied from that path. Otherwise a file that has moved would keep its own grants from
    /// being pruned for ever.
    ///
    /// The path has to be gone, and to have this file's folder or its name. Any other one may be on another machine.
    func mayHaveBeen(at other: String) -> Bool {
        guard let path, other.hasPrefix("/") else { return false }
        if other == path { return true }
        let ownParts = path.split(separator: "/")
        let otherParts = other.split(separator: "/")
        guard ownParts.last == otherParts.last || ownParts.dropLast() == otherParts.dropLast() else { return false }
        return access(other, F_OK) != 0 && errno == ENOENT
    }
}
