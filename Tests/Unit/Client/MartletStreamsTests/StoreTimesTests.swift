import Testing

@testable import MartletStreams

struct StoreTimesTests {
    @Test func theEntryOfAnEarlierVersionReopensNoWindow() throws {
        #expect(try StoreTimes(entry: Entry(integer: 7)) == StoreTimes(streamTime: 7, watermark: 7))
    }

    @Test(arguments: [-1, 3, 7] as [Int64]) func theWatermarkIsStoredAfterTheStreamTime(watermark: Int64) throws {
        let times = StoreTimes(streamTime: 7, watermark: watermark)
        #expect(try StoreTimes(entry: times.entry) == times)
        #expect(try times.entry.integer() == 7)
    }
}
