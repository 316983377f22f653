import MartletBrokerCore
import MartletLogging
import MartletRuntime
import Synchronization
import Testing

@Suite struct FileLogSinkTests {
    private final class FrozenFile: LogSink {
        let thaw: Rendezvous<Bool>
        let lastLine: Rendezvous<Bool>
        let lines = Mutex<[[UInt8]]>([])

        init() throws {
            thaw = try Rendezvous()
            lastLine = try Rendezvous()
        }

        func write(_ line: [UInt8]) {
            _ = thaw.wait()
            lines.withLock { $0.append(line) }
            if line == [.max] { lastLine.put(true) }
        }
    }

    @Test func linesWaitInOrderForAFrozenFileAndTheirThreadGoesOn() throws {
        let file = try FrozenFile()
        let sink = try FileLogSink(file)
        let lines = (UInt8.min...UInt8.max).map { [$0] }
        for line in lines { sink.write(line) }
        #expect(file.lines.withLock { $0.isEmpty })
        file.thaw.put(true)
        #expect(file.lastLine.wait(within: .seconds(60)) == true)
        #expect(file.lines.withLock { $0 } == lines)
    }
}
