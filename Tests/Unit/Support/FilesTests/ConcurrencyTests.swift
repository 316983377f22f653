import Glibc
import MartletFiles
import Testing

@Suite struct ConcurrencyTests {
    @Test func manyItemsAreSpreadOverThreadsAndKeepTheirOrder() throws {
        let outputs = try RealFileSystem().mapConcurrently(Array(0..<5_001)) { (item: $0, thread: pthread_self()) }
        #expect(outputs.map(\.item) == Array(0..<5_001))
        #expect(!outputs.contains { $0.thread == pthread_self() })
    }

    @Test func theErrorOfTheFirstItemThatFailsIsThrown() {
        #expect(throws: FileError("read", "3000", code: 5)) {
            try RealFileSystem().mapConcurrently(Array(0..<5_000)) { (item) throws(FileError) in
                if item >= 3_000 { throw FileError("read", "\(item)", code: 5) }
            }
        }
    }
}
