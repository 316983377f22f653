import Glibc
import MartletFiles

/// A directory for one test, removed with the last reference to it.
final class TemporaryDirectory {
    let path: String

    struct Unavailable: Error {}

    init() throws {
        var template = Array("/tmp/martlet-broker-XXXXXX".utf8CString)
        guard let made = mkdtemp(&template) else { throw Unavailable() }
        path = String(cString: made)
    }

    deinit { try? RealFileSystem().removeDirectory(path) }
}
