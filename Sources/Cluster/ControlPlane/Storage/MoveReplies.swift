import MartletController
import MartletKafkaProtocol
import MartletRuntime

/// Clients that wait for the end of a move of the metadata.
final class MoveReplies {
    typealias Reply = (ControllerError?) -> Void

    /// How long a client waits for a response.
    private static let timeout = Interval.seconds(20)

    private let loop: EventLoop
    private var waiting: [Int: Reply] = [:]
    private var count = 0

    init(_ loop: EventLoop) { self.loop = loop }

    func add(_ reply: @escaping Reply) {
        count += 1
        let number = count
        waiting[number] = reply
        loop.schedule(after: MoveReplies.timeout) { [weak self] in
            let error = ControllerError(
                .invalidRequest, "etcd does not respond any more: the move goes on as soon as it does")
            self?.waiting.removeValue(forKey: number)?(error)
        }
    }

    /// - Parameter error: nil if the metadata has moved.
    func end(_ error: ControllerError?) {
        let replies = waiting.sorted { $0.key < $1.key }
        waiting = [:]
        for reply in replies { reply.value(error) }
    }

    func stop() {
        end(
            ControllerError(
                .invalidRequest, "the broker stops: the next start goes on with the move, if it has begun"))
    }
}
