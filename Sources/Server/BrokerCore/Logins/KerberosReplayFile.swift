import MartletConfiguration
import MartletKerberos
import MartletRuntime
import MartletSASL

/// Remembers the accepted tokens of Kerberos in a log directory, so that none can be repeated after a restart.
///
/// The cache in memory has passed a token before it comes here, and this one can only refuse a repetition. So a full, failed or
/// frozen disk lets everybody log in, who may come to repair it. That is why the file has a thread of its own.
struct KerberosReplayFile: Sendable {
    private static let name = "kerberos-replay-cache"
    private static let longestWait = Interval.seconds(2)

    private let acceptor: KerberosAcceptor
    private let pool: BlockingPool

    init(_ settings: SaslSettings.Kerberos, in directory: String) throws {
        acceptor = try KerberosAcceptor(
            principal: settings.principal, keytab: settings.keytab, replayFile: "\(directory)/\(Self.name)")
        pool = try BlockingPool(name: "replay-cache", threads: 1, queueCapacity: 512)
    }

    /// Adds a client's first token. `completion` gets an error if the file has it already.
    func add(_ token: [UInt8], on loop: EventLoop, completion: @escaping (SaslError?) -> Void) {
        let checked = Awaited<SaslError?>(on: loop, within: Self.longestWait, else: { nil }, completion: completion)
        do {
            try loop.runOrRefuse(
                on: pool, job: { [acceptor] in Self.repetition(of: token, at: acceptor) }, completion: checked.finish)
        } catch {
            checked.finish(nil)
        }
    }

    /// The library has no call that only uses the cache, so it accepts the token a second time.
    private static func repetition(of token: [UInt8], at acceptor: KerberosAcceptor) -> SaslError? {
        do {
            try acceptor.accept(token).context.close()
            return nil
        } catch {
            return error.kind == .replay ? SaslError(error) : nil
        }
    }
}
