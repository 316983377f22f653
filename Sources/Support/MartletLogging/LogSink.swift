/// The destination of log lines. Any thread may call it, with one whole line and its newline at a time.
public protocol LogSink: Sendable {
    func write(_ line: [UInt8])
}
