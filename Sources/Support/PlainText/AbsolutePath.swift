import Glibc

/// Returns an absolute path. An empty path stays empty.
package func absolutePath(_ path: String) -> String {
    guard !path.isEmpty, !path.hasPrefix("/"), let directory = getcwd(nil, 0) else { return path }
    defer { free(directory) }
    return "\(String(cString: directory))/\(path.hasPrefix("./") ? path.dropFirst(2) : path[...])"
}
