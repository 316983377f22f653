import Foundation
import MartletTestSupport
import Testing

@testable import MartletConfiguration

/// A key is marked as having an effect exactly if the program reads it.
struct KeyEffectTests {
    private static let sources = Result { try SettingMentions() }

    /// Keys whose names are composed in the code that reads them.
    private let composed: Set<String> = [
        "sasl.oauthbearer.client.credentials.client.id", "sasl.oauthbearer.client.credentials.client.secret",
        "sasl.oauthbearer.scope", "sasl.oauthbearer.token.endpoint.url",
    ]

    @Test func whatIsReadHasEffect() throws {
        let sources = try Self.sources.get()
        #expect(sources.reads("socket.request.max.bytes"))
        #expect(sources.reads("ssl.keystore.location"))
        // A quorum is only read to refuse it, with --kafka-env.
        let refused = ["controller.quorum.voters", "controller.quorum.bootstrap.servers"]
        let read = BrokerKeys.all.filter { !$0.hasEffect }.map(\.name).filter(sources.reads)
        #expect(Set(read).subtracting(refused) == [])
    }

    /// The defaults and limits for settings of topics and groups are read through the keys of those.
    @Test func whatHasEffectIsRead() throws {
        let sources = try Self.sources.get()
        let topics = TopicKey.allCases.filter(\.definition.hasEffect).flatMap { $0.brokerKeys.map(\.name) }
        let groups = GroupKey.all.filter(\.definition.hasEffect)
        let groupDefaults = groups.flatMap { [$0.brokerKey, $0.minimum?.name, $0.maximum?.name] }
        let elsewhere = composed.union(topics).union(groupDefaults.compactMap { $0 })
        let names = BrokerKeys.all.filter(\.hasEffect).map(\.name) + groups.map(\.name)
        let unread = names.filter { !elsewhere.contains($0) && !sources.reads($0) }
        #expect(unread == [])
    }

    /// A setting that is in no list could not be set, and would always have its default.
    @Test func everyDeclarationIsListedAndNamedAfterItsKey() throws {
        let declared = try Self.sources.get().declared
        #expect(declared.isSuperset(of: ["nodeId", "shareRecordLockDurationMs"]))
        let listed = BrokerKeys.all.map(\.name) + GroupKey.all.map(\.name)
        #expect(declared.subtracting(listed.map(SettingMentions.identifier)) == [])
    }
}

/// How the sources mention settings. Clients are left out, because some of their properties have the same names.
private struct SettingMentions {
    /// The identifiers of the typed settings in the tables of keys.
    private(set) var declared: Set<String> = []
    /// Each `x` outside the tables that is written as an argument `.x`, or as `BrokerSetting.x`.
    private var used: Set<String> = []
    /// The texts in quotes outside the tables.
    private var quoted: Set<String> = []

    init() throws {
        let declaration = try NSRegularExpression(pattern: #"static let (\w+) = (?:Self|\w+Setting)\("#)
        let use = try NSRegularExpression(pattern: #"(?:[\[( ]|BrokerSetting)\.(\w+)"#)
        let folder = packageFolder.appending(path: "Sources")
        let files = try #require(FileManager.default.enumerator(at: folder, includingPropertiesForKeys: nil))
        let clients: Set = ["KafkaTools", "MartletClient", "MartletStreams"]
        for case let file as URL in files
        where file.pathExtension == "swift" && clients.isDisjoint(with: file.pathComponents) {
            let data = try Data(contentsOf: file)
            if ["BrokerKeys", "GroupKey", "TopicKey"].contains(where: file.lastPathComponent.hasPrefix) {
                declared.formUnion(Self.captures(of: declaration, in: data))
                continue
            }
            addQuotedTexts(of: data)
            let importsSettings = data.range(of: Data("import MartletConfiguration".utf8)) != nil
            if importsSettings || file.pathComponents.contains("MartletConfiguration") {
                used.formUnion(Self.captures(of: use, in: data))
            }
        }
    }

    /// A typed setting has to be used by its identifier, and any other by its name.
    func reads(_ key: String) -> Bool {
        let identifier = Self.identifier(of: key)
        return declared.contains(identifier) ? used.contains(identifier) : quoted.contains(key)
    }

    /// Turns `martlet.wal.max.bytes` into `walMaxBytes`.
    static func identifier(of key: String) -> String {
        let words = key.trimmingPrefix("martlet.").split(separator: ".").map(String.init)
        return words[0] + words.dropFirst().map(\.capitalized).joined()
    }

    private mutating func addQuotedTexts(of data: Data) {
        for line in data.split(separator: UInt8(ascii: "\n")) {
            let pieces = line.split(separator: UInt8(ascii: "\""), omittingEmptySubsequences: false)
            for index in stride(from: 1, to: pieces.count, by: 2) {
                quoted.insert(String(decoding: pieces[index], as: UTF8.self))
            }
        }
    }

    private static func captures(of expression: NSRegularExpression, in data: Data) -> [String] {
        let text = String(decoding: data, as: UTF8.self)
        let units = NSString(string: text)
        let matches = expression.matches(in: text, range: NSRange(location: 0, length: units.length))
        return matches.map { units.substring(with: $0.range(at: 1)) }
    }
}
