import Foundation
import MartletKafkaProtocol
import MartletMessageCodecs
import MartletTestSupport

@testable import MartletMessageGenerator

enum Schemas {
    static let testFolder = URL(fileURLWithPath: #filePath).deletingLastPathComponent().deletingLastPathComponent()

    /// The messages that have Swift code.
    static let messages = all.filter { $0.code != .omitted }.flatMap(\.messages)

    /// The names of the messages that are marked `no code`.
    static let omitted = Set(all.filter { $0.code == .omitted }.flatMap(\.messages).map(\.name))

    private static let all: [Schema] = {
        let folder = packageFolder.appendingPathComponent("Protocol")
        do {
            return try Directory.readDefinitions(in: folder.path)
                .map { try SchemaParser.parse($0.text, name: $0.name) }
        } catch {
            fatalError("\(error)")
        }
    }()

    /// Calls `body` with every message in every version.
    static func forEachVersion(_ body: (Message, Int16, Codec) throws -> Void) rethrows {
        for message in messages {
            guard let codec = Codec.all[message.name] else { fatalError("no codec for \(message.name)") }
            for version in message.versions.first...message.versions.last { try body(message, version, codec) }
        }
    }
}
