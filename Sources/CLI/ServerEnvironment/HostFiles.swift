import MartletPlainText

/// The files of the machine or container in which a broker starts.
package protocol HostFiles {
    func exists(_ path: String) -> Bool
    func read(_ path: String) throws(UnreadableFile) -> String
}
