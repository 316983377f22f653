import MartletConfiguration
import MartletEtcdGateway
import MartletEtcdStore
import MartletFiles
import MartletHTTPClient
import MartletLogStorage
import MartletRuntime
import MartletTextFormats

/// Makes the client through which the control plane talks to etcd. It runs on the control plane's thread.
package typealias EtcdClientMaker = @Sendable (_ loop: EventLoop) throws -> any EtcdClient

/// Where a broker of a cluster finds the metadata.
package struct ClusterSettings: Sendable {
    package let address: EtcdAddress
    /// The address as it was written.
    package let store: String
    package let compactsHistory: Bool
    package let createsCluster: Bool
    package let makeClient: EtcdClientMaker

    /// Parses the store's address, and reads its files.
    ///
    /// - Parameters:
    ///   - makeClient: nil for a client that talks to etcd's HTTP gateway.
    ///   - fileSystem: has the files that the settings name.
    package init(
        _ store: BrokerConfiguration.MetadataStore, makeClient: EtcdClientMaker?, fileSystem: any FileSystem
    ) throws(StartupError) {
        do throws(EtcdAddressError) {
            address = try EtcdAddress(store.address)
        } catch {
            throw StartupError(.configuration, "martlet.metadata.store: \(error)")
        }
        self.store = store.address
        compactsHistory = store.compactsHistory
        createsCluster = store.createsCluster
        var settings = EtcdGateway.Settings(address: address)
        if let user = store.user, let file = store.passwordFile {
            let bytes = try ClusterSettings.read(file, of: "password.file", from: fileSystem)
            do throws(InvalidText) {
                settings.user = EtcdUser(name: user, password: try SavedText.string(bytes).firstNonblankLine)
            } catch {
                throw StartupError(.configuration, "martlet.metadata.store.password.file: \(file): \(error)")
            }
        }
        // The HTTP client reads these files later. A missing one fails the start here, with the name of its setting.
        let tlsFiles: KeyValuePairs = [
            "ca.file": store.authoritiesFile, "certificate.file": store.certificateFile, "key.file": store.keyFile,
        ]
        for (key, file) in tlsFiles {
            if let file { _ = try ClusterSettings.read(file, of: key, from: fileSystem) }
        }
        settings.tls = TLSFiles(
            authorities: store.authoritiesFile, certificate: store.certificateFile, key: store.keyFile)
        self.makeClient = makeClient ?? { [settings] loop in EtcdGateway(try HTTPClient(on: loop), settings: settings) }
    }

    private static func read(
        _ file: String, of key: String, from fileSystem: any FileSystem
    ) throws(StartupError) -> [UInt8] {
        do throws(FileError) {
            if let bytes = try fileSystem.readAll(file) { return bytes }
        } catch {
            throw StartupError(.configuration, "martlet.metadata.store.\(key): \(error)")
        }
        throw StartupError(.configuration, "martlet.metadata.store.\(key): there is no file \(file)")
    }
}
