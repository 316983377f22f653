import Glibc
import MartletRuntime

/// Calls `attempt` until it does not throw. It blocks.
///
/// - Throws: the last error, when the timeout has passed.
func retry<Value>(for timeout: Interval, _ attempt: () throws -> Value) throws -> Value {
    let deadline = MonotonicTime.current() + timeout
    while true {
        do {
            return try attempt()
        } catch  where MonotonicTime.current() < deadline {
            usleep(250_000)
        }
    }
}
