import Foundation
import TestSupport
import Testing

@testable import MartletConfiguration

/// A key is marked as having an effect exactly if the program reads it.
struct KeyEffectTests {
    /// Keys whose names are composed, or a constant, in the code that reads them, and those that are read beside their table.
    private let composed: Set<String> = [
        "group.consumer.max.size", "group.share.max.size", "group.streams.max.size",
        "martlet.console.anonymous.remote", "martlet.console.enable", "martlet.console.hosts",
        "martlet.metrics.groups", "martlet.metrics.partitions", "martlet.metrics.topics",
        "sasl.oauthbearer.client.credentials.client.id", "sasl.oauthbearer.client.credentials.client.secret",
        "sasl.oauthbearer.scope", "sasl.oauthbearer.token.endpoint.url", BrokerKeys.authorizerMode,
    ]

    /// The texts in quotes in all sources except the client library, the tables of keys, and the lists of how keys change.
    private let readers: Set<String> = {
        let sources = packageFolder.appending(path: "Sources")
        let files = FileManager.default.enumerator(at: sources, includingPropertiesForKeys: nil)
        let paths = (files?.compactMap { $0 as? URL } ?? []).filter { file in
            file.pathExtension == "swift" && !file.pathComponents.contains("MartletClient")
                && !["BrokerKeys", "GroupKey", "TopicKey"].contains { file.lastPathComponent.hasPrefix($0) }
        }
        return paths.reduce(into: []) { texts, path in
            for line in (try? Data(contentsOf: path))?.split(separator: UInt8(ascii: "\n")) ?? [] {
                let pieces = line.split(separator: UInt8(ascii: "\""), omittingEmptySubsequences: false)
                for quoted in stride(from: 1, to: pieces.count, by: 2) {
                    texts.insert(String(decoding: pieces[quoted], as: UTF8.self))
                }
            }
        }
    }()

    @Test func whatIsReadHasEffect() {
        #expect(readers.contains("socket.request.max.bytes"))
        // A quorum is only read to refuse it, with --kafka-env.
        let refused = ["controller.quorum.voters", "controller.quorum.bootstrap.servers"]
        for key in BrokerKeys.all where !key.hasEffect && !refused.contains(key.name) {
            #expect(!readers.contains(key.name), "\(key.name) is read")
        }
    }

    /// The defaults and limits for settings of topics and groups are read through these keys.
    @Test func whatHasEffectIsRead() {
        let topics = TopicKey.allCases.filter(\.definition.hasEffect).flatMap { $0.brokerKeys.map(\.name) }
        let groups = GroupKey.all.filter(\.definition.hasEffect).flatMap { [$0.brokerKey, $0.least, $0.most] }
        let elsewhere = composed.union(topics).union(groups.compactMap { $0 })
        for key in BrokerKeys.all where key.hasEffect && !elsewhere.contains(key.name) {
            #expect(readers.contains(key.name), "nothing reads \(key.name)")
        }
    }
}
