import Foundation
import Testing

@testable import MartletStreams

struct StateDamageTests {
    @Test(arguments: ["the key", "the value"]) func aFlippedBitIsDamage(text: String) throws {
        let file = FileManager.default.temporaryDirectory.appending(path: "state-\(UUID().uuidString).sqlite")
        defer { try? FileManager.default.removeItem(at: file) }
        func readValues() throws(StreamsError) -> [String] {
            var values: [String] = []
            let connection = try SQLiteConnection(path: file.path)
            try connection.run("SELECT value FROM entries WHERE key = 'the key'") { values.append($0.text(0)) }
            return values
        }
        try SQLiteConnection(path: file.path).execute(
            script: """
                PRAGMA journal_mode = WAL;
                CREATE TABLE entries (key, value);
                INSERT INTO entries VALUES ('the key', 'the value');
                """)
        #expect(try readValues() == ["the value"])

        var bytes = try Data(contentsOf: file)
        let place = try #require(bytes.range(of: Data(text.utf8)))
        bytes[place.lowerBound] ^= 1
        try bytes.write(to: file)
        let error = #expect(throws: StreamsError.self) { try readValues() }
        #expect(error?.code == .damagedState)
    }
}
