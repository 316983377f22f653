import MartletLogging
import MartletRuntime
import MartletTLS
import Synchronization

/// Something that is made of certificates, for any thread that opens or accepts a connection.
package final class Renewable<Value: Sendable>: Sendable {
    private let make: @Sendable (TLSSettings) throws -> Value
    private let value: Mutex<Value>

    init(_ settings: TLSSettings, make: @escaping @Sendable (TLSSettings) throws -> Value) throws {
        self.make = make
        value = Mutex(try make(settings))
    }

    var current: Value { value.withLock { $0 } }

    /// Makes the value again on `pool`. If that fails, the earlier one stays in use.
    package func renew(_ settings: TLSSettings, from loop: EventLoop, on pool: BlockingPool) {
        loop.run(on: pool, job: { [make] in Result { try make(settings) } }) { [self] result in
            switch result {
            case .success(let new): value.withLock { $0 = new }
            case .failure(let error):
                Logger(label: "broker").error("TLS is not renewed everywhere", metadata: ["error": "\(error)"])
            }
        }
    }
}
