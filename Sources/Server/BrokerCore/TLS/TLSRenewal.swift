import MartletConfiguration
import MartletLogging
import MartletRuntime
import MartletTLS

/// Reads the TLS settings and files of one listener every second, and publishes each change. Runs on the first shard.
package final class TLSRenewal {
    /// A new context has new keys for session tickets, so this limits what a stolen one opens.
    private static let longestUse = Interval.seconds(3_600)

    private let listener: MartletConfiguration.Listener
    private let view: ClusterView
    private let loop: EventLoop
    private let publish: (ListenerTLS) -> Void
    private let log = Logger(label: "broker")
    private var current: ListenerTLS
    private var since: MonotonicTime
    private var loggedProblem: TLSError?

    /// Reads and publishes for the first time. That blocks the shard, which has no clients yet. The timers keep the
    /// object alive.
    @discardableResult
    package init(
        _ listener: MartletConfiguration.Listener, view: ClusterView, loop: EventLoop,
        publish: @escaping (ListenerTLS) -> Void
    ) throws(TLSError) {
        self.listener = listener
        self.view = view
        self.loop = loop
        self.publish = publish
        current = try ListenerTLS(listener, settings: view.liveSettings.inForce)
        since = loop.now
        publish(current)
        view.context.status.publish(TLSUse(listener: listener.name, tls: current, problem: nil))
        loop.schedule(after: .seconds(1), read)
    }

    private func read() {
        let listener = listener
        let settings = view.liveSettings
        let earlier = loop.now - since < TLSRenewal.longestUse ? current : nil
        loop.run(
            on: view.pool,
            job: { [current] () -> (ListenerTLS, TLSError?) in
                do throws(TLSError) {
                    return (try ListenerTLS(listener, settings: settings.inForce, earlier: earlier), nil)
                } catch {
                    // A key store that cannot be read must not keep a certificate from being revoked.
                    return ((try? current.renewingRevocationLists()) ?? current, error)
                }
            }, completion: apply)
    }

    private func apply(_ new: ListenerTLS, problem: TLSError?) {
        loop.schedule(after: .seconds(1), read)
        if let problem, problem != loggedProblem {
            log.error("TLS is not renewed, and goes on as before", metadata: ["error": "\(problem)"])
        }
        loggedProblem = problem
        view.context.status.publish(TLSUse(listener: listener.name, tls: new, problem: problem))
        guard new.context !== current.context else { return }
        publish(new)
        if new.settings != current.settings { log.info("TLS is renewed", metadata: ["listener": "\(listener.name)"]) }
        current = new
        since = loop.now
    }
}
