/// The ids of the clusters that a mirrored topic, rule or registry has come through, oldest first. Nothing is mirrored
/// back to one of them, or two clusters that mirror each other would undo each other's changes.
public struct Origins: Sendable, Equatable {
    /// They come from the source, so they are bounded. Kafka's ids have 22 bytes.
    private static let limit = (count: 32, bytes: 64)

    private var ids: [String] = []

    /// - Parameter text: ids with commas between them. Of more than 32 the last ones count.
    public init(_ text: String?) {
        for id in (text ?? "").split(separator: ",").suffix(Origins.limit.count) {
            let kept = String(decoding: id.utf8.prefix(Origins.limit.bytes), as: UTF8.self)
            if !ids.contains(kept) { ids.append(kept) }
        }
    }

    public var text: String { ids.joined(separator: ",") }

    public func contains(_ cluster: String) -> Bool { Origins(cluster).ids.contains(where: ids.contains) }

    /// The origins of something that is mirrored from this cluster.
    public func adding(_ cluster: String) -> Origins { Origins(text + "," + cluster) }

    /// Of two ways by which the same thing has come, the shorter one counts.
    public static func shorter(_ left: Origins, _ right: Origins) -> Origins {
        (left.ids.count, left.text) <= (right.ids.count, right.text) ? left : right
    }
}

extension MirrorsImage {
    /// The clusters whose schemas are mirrored unchanged into this cluster's registry, by mirrors that are not
    /// promoted.
    public var registryOrigins: Origins {
        let mirroring = schemaOrigins.filter { mirror, _ in
            let texts = settings[mirror] ?? [:]
            return texts[MirrorSettings.Key.schemaContext.rawValue] == "."
                && texts[MirrorSettings.Key.schemas.rawValue] != "none"
                && texts[MirrorSettings.Key.state.rawValue] != MirrorSettings.State.promoted.rawValue
        }
        return Origins(mirroring.values.sorted().joined(separator: ","))
    }
}
