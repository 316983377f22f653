import MartletBrokerCore
import MartletConfiguration
import MartletObjectStorage
import MartletObjectStoreGateway
import MartletPlainText
import MartletRemoteStorage
import MartletRuntime

/// What a broker with `martlet.remote.url` needs in order to reach its bucket.
package struct RemoteSetup: Sendable {
    let settings: BackupSettings
    let openStore: ObjectStoreMaker
    let isSimulated: Bool

    /// Returns nil for a broker without a bucket.
    ///
    /// - Throws: if the settings, or AWS's variables and files, are not valid.
    init?(_ context: BrokerContext) throws {
        guard let text = context.configuration.remoteURL else { return nil }
        let values = context.configuration.settings
        let access: ObjectStoreAccess
        let url: ObjectStoreURL
        do {
            url = try ObjectStoreURL(text)
            access = try ObjectStoreAccess(url: url, options: S3Options(values), variables: environment())
        } catch {
            throw StartupError(.configuration, "martlet.remote.url: \(error)")
        }
        if case .directory = url, S3Options(values).encryption != nil {
            throw StartupError(.configuration, "martlet.remote.encryption needs s3://: a directory is not encrypted")
        }
        settings = BackupSettings(
            url: url.description, intervalMs: values[.remoteIntervalMs], windowMs: values[.remoteRestoreWindowMs])
        isSimulated = context.makeObjectStore != nil
        if let makeStore = context.makeObjectStore {
            openStore = makeStore
        } else {
            // A mounted file system that hangs must not take the threads that the logs need.
            // Hashing an extent takes tens of milliseconds, for which no producer should wait.
            let pool = try BlockingPool(name: "remote-pool", threads: 4, priority: .background)
            openStore = { try access.open(on: $0, pool: pool) }
        }
    }
}

extension S3Options {
    /// The options that a broker's settings give.
    package init(_ settings: BrokerSettings) {
        func text(of setting: BrokerSetting<String?>) -> String? { settings[setting].flatMap { $0.isEmpty ? nil : $0 } }
        self.init()
        endpoint = text(of: .remoteEndpoint)
        region = text(of: .remoteRegion)
        addressing = Addressing(rawValue: settings[.remoteAddressing]) ?? .auto
        encryption = text(of: .remoteEncryption).flatMap(Encryption.init)
        kmsKeyID = text(of: .remoteKmsKey)
    }
}

/// The clocks and timers of an event loop, for the objects of `RemoteStorage` that live there.
package final class EventLoopEnvironment: RemoteEnvironment {
    private unowned let loop: EventLoop
    private var random = ProcessRandomNumberGenerator()

    package init(_ loop: EventLoop) { self.loop = loop }

    package var now: MonotonicTime { loop.now }
    package var wallTime: WallTime { loop.wallTime }
    package var expiryTime: WallTime { loop.expiryTime }

    package func schedule(after wait: Interval, _ action: @escaping () -> Void) {
        loop.schedule(after: wait, action)
    }

    package func randomNumber() -> UInt64 { random.next() }
}
