import Glibc
import Synchronization

/// Writes lines to a file descriptor with one `write` for each line, so that lines of several threads and processes do
/// not mix.
///
/// A thread that logs never waits for the reader of the log. A line is dropped and counted if a pipe has no space for
/// it.
public final class FileDescriptorSink: LogSink {
    public static let standardError = FileDescriptorSink(2)

    private let descriptor: Int32
    private let lost = Atomic<Int>(0)

    /// Uses a descriptor that the caller owns. The sink does not close it.
    public init(_ descriptor: Int32) { self.descriptor = descriptor }

    /// How many lines could not be written.
    public var lostLines: Int { lost.load(ordering: .relaxed) }

    public func write(_ line: [UInt8]) {
        if !writeAll(line) { lost.add(1, ordering: .relaxed) }
    }

    private func writeAll(_ line: [UInt8]) -> Bool {
        line.withUnsafeBytes { bytes in
            var rest = bytes[...]
            while !rest.isEmpty {
                guard isWritable else { return false }
                let written = Glibc.write(descriptor, UnsafeRawBufferPointer(rebasing: rest).baseAddress, rest.count)
                if written >= 0 {
                    rest = rest.dropFirst(written)
                } else if errno != EINTR {
                    return false
                }
            }
            return true
        }
    }

    /// If `poll` reports that a pipe is writable, it takes at least 4 KiB without blocking.
    private var isWritable: Bool {
        var wanted = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
        return poll(&wanted, 1, 0) == 1 && wanted.revents & Int16(POLLOUT) != 0
    }
}
