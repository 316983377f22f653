import MartletEtcdStore
import MartletFiles

/// The file that `martlet cluster export` writes for a stopped broker.
package struct ExportFile {
    private let path: String
    private let fileSystem = RealFileSystem()

    package init(_ path: String) { self.path = path }

    /// Returns nil if there is no such file.
    ///
    /// - Throws: if the file cannot be read, or is no export.
    package func read() throws -> BrokerExport? {
        guard let bytes = try fileSystem.readAll(path) else { return nil }
        do throws(StoredValueError) {
            return try BrokerExport(bytes)
        } catch {
            throw OfflineRecoveryRun.Failure(
                description: "\(path) cannot be used: \(error). 'martlet cluster export' writes such files")
        }
    }

    /// Whether nothing or an export is at the path. The file is replaced by a rename, which would remove a device or a pipe of
    /// that name, or a file given by mistake.
    ///
    /// - Throws: if the file cannot be read.
    package func isReplaceable() throws -> Bool {
        guard let status = try fileSystem.status(path) else { return true }
        guard status.size != 0, let bytes = try fileSystem.readAll(path) else { return false }
        return (try? BrokerExport(bytes)) != nil
    }
}
