import Testing

@testable import MartletConsoleService

struct RecordPageTests {
    private func fill(_ page: inout RecordPage, sizes: [Int]) -> [Bool] {
        sizes.map { size in page.append([UInt8](repeating: 0, count: size)) }
    }

    @Test func aPageEndsWithoutAGapWhenMemoryRunsOut() {
        var page = RecordPage(limit: 10, bytes: 1_000) { $0 <= 100 }
        #expect(fill(&page, sizes: [60, 50, 1]) == [true, false, false])
    }

    @Test func aPageAlwaysTakesItsFirstRecord() {
        var page = RecordPage(limit: 10, bytes: 1_000) { _ in false }
        #expect(fill(&page, sizes: [500, 1]) == [true, false])
    }
}
