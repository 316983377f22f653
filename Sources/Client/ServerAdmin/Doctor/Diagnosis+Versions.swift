import MartletAdminCore
import MartletMetadata

/// Checks that an upgrade is finished.
extension Diagnosis {
    mutating func examineVersions(_ nodes: [ClusterFacts.Node]) {
        let reached = nodes.filter { !$0.features.isEmpty }
        guard let first = reached.first else { return }
        let others = reached.filter { $0.features.supported != first.features.supported }
        guard !others.isEmpty else { return examineFormatLevel(among: first.features) }
        let ids = others.map { "\($0.id)" }.joined(separator: ", ")
        find(
            .warning, "cluster.versions", "brokers support different features: \(ids) differ from \(first.id)",
            why: "They run different versions. Features that the oldest does not support must stay off.",
            fix: "bring all brokers to the same version, then raise the features")
    }

    private mutating func examineFormatLevel(among features: [ClusterFeature]) {
        let name = FormatLevel.feature.name
        guard let feature = features.first(where: { $0.name == name }), let supported = feature.supported else {
            return
        }
        let level = feature.level ?? 0
        let newest = supported.upperBound
        guard level < newest else { return }
        find(
            .warning, "cluster.format", "the upgrade is not finished: \(name) is \(level), and could be \(newest)",
            why: "The safeguards that need the newer formats are off. docs/operate/UPGRADES.md lists them.",
            fix: """
                the level rises by itself when all registered brokers run, and none has \(FormatLevel.hold.name); to end a hold \
                at once: martlet cluster set-features \(name)=\(newest)
                """)
    }
}

extension [ClusterFeature] {
    fileprivate var supported: [String: ClosedRange<Int16>] {
        reduce(into: [:]) { ranges, feature in ranges[feature.name] = feature.supported }
    }
}
