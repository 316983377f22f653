import MartletBytes
import Testing

@testable import MartletRuntime

@Suite struct TimeSliceTests {
    private static func useUpASlice() {
        let end = MonotonicTime.current() + EventLoop.timeSlice
        while MonotonicTime.current() < end {}
    }

    @Test func slowFramesOfOneReadAreDeliveredInSeveralTicks() throws {
        let server = try TestServer { connection in
            let handler = ScriptedHandler(connection)
            handler.onFrame = { frame in
                TimeSliceTests.useUpASlice()
                connection.respond([frame[0], UInt8(truncatingIfNeeded: connection.eventLoop.statistics.ticks)])
                return .consumed
            }
            return handler
        }
        defer { server.stop() }
        let client = try TestClient(port: server.port)
        try client.send(frame([0]) + frame([1]) + frame([2]))
        let responses = try (0..<3).map { _ in try client.receiveFrame() }
        #expect(responses.map { $0[0] } == [0, 1, 2])
        #expect(Set(responses.map { $0[1] }).count == 3)
    }

    @Test func slowMessagesAreDeliveredInSeveralTicksAndAllBeforeAStop() throws {
        var (received, ticks): ([Int], [Int]) = ([], [])
        try EventLoop.run { eventLoop in
            var box: Mailbox<Int>?
            box = eventLoop.makeMailbox { (message: Int) in
                TimeSliceTests.useUpASlice()
                received.append(message)
                ticks.append(eventLoop.statistics.ticks)
                if message == 0 { box?.post(5) }
                if message == 2 { eventLoop.stop() }
            }
            for number in 0..<5 { box?.post(number) }
        }
        #expect(received == [0, 1, 2, 3, 4, 5])
        #expect(Set(ticks).count == 3)
    }

    @Test func ticksAreCountedByTheirCPUTime() {
        var (clock, times, readings) = (ThreadCPUClock(), TickTimes(), 0)
        // The second tick ends too soon for a reading, and the fourth has waited for a processor.
        for (endUs, cpuMs) in [(0, 100), (500, 100), (60_000, 151), (900_000, 152)] as [(Int64, Int64)] {
            let used = clock.lap(at: MonotonicTime(nanoseconds: endUs * 1_000)) {
                readings += 1
                return .milliseconds(cpuMs)
            }
            if let used { times.record(used) }
        }
        #expect(readings == 3)
        #expect(times.total == .milliseconds(52))
        #expect(times.longer == TickTimes.bounds.map { $0 <= .milliseconds(50) ? 1 : 0 })
    }
}
