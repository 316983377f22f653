import Glibc
import MartletRuntime
import Testing

/// A descriptor that an event loop watches for a C library.
@Suite struct DescriptorWatchTests {
    @Test func eventsAreReportedUntilTheWatchEnds() throws {
        var ends: [Int32] = [0, 0]
        try #require(pipe(&ends) == 0)
        let (reader, writer) = (ends[0], ends[1])
        defer { for end in ends { close(end) } }
        var byte: UInt8 = 1
        try EventLoop.run { eventLoop in
            var watch: (any DescriptorWatch)?
            var reported: [DescriptorEvents] = []
            /// Lets some ticks pass in which an event could be reported.
            func rest(_ ticks: Int, completion: @escaping () -> Void) {
                eventLoop.perform { if ticks == 0 { completion() } else { rest(ticks - 1, completion: completion) } }
            }
            watch = try? eventLoop.watch(reader, for: []) { events in
                reported.append(events)
                watch?.cancel()
                rest(3) {
                    #expect(reported == [.input])
                    eventLoop.stop()
                }
            }
            #expect(watch != nil)
            #expect(write(writer, &byte, 1) == 1)
            rest(3) {
                #expect(reported.isEmpty, "nobody waits for input yet")
                watch?.change(to: .input)
            }
        }
    }
}
