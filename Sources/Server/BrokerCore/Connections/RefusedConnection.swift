import MartletRuntime

/// Handles a refused connection until it is closed: reads nothing from it.
final class RefusedConnection: ConnectionHandler {
    weak var connection: Connection?

    func received(_ frame: UnsafeMutableRawBufferPointer) -> FrameDisposition { .hold }

    func close() { connection?.close(afterFlush: false) }

    func closed(_ reason: CloseReason) { connection = nil }
}
