import MartletClocks
import MartletLogStorage

/// The settings of a tiered topic that concern its part of the bucket.
public struct TieringSettings: Sendable {
    /// `retention.ms`; nil means no limit.
    var retentionMs: Int64?
    /// `retention.bytes`; nil means no limit.
    var retentionBytes: Int64?
    /// `segment.ms`. Records expire by whole extents, so merges keep an extent within about this time.
    var segmentMs = Int64.max
    /// `producer.id.expiration.ms`
    var producerExpirationMs = Int64.max
    /// `remote.log.copy.disable`
    var isCopyingDisabled = false
}

extension TieringSettings {
    /// - Parameter configuration: that of a tiered log.
    public init(_ configuration: LogConfiguration, producerExpirationMs: Int64, isCopyingDisabled: Bool) {
        if configuration.cleanupPolicy.contains(.delete) {
            retentionMs = configuration.retentionMs < 0 ? nil : configuration.retentionMs
            retentionBytes = configuration.retentionBytes < 0 ? nil : configuration.retentionBytes
        }
        segmentMs = configuration.segmentMs
        self.producerExpirationMs = producerExpirationMs
        self.isCopyingDisabled = isCopyingDisabled
    }

    /// The oldest entries of a manifest that retention does not keep. If the last of them is a page, that is true only of
    /// some of its extents: it has to be replaced by them, and the question repeated.
    func expiredEntries(of manifest: Manifest, now: WallTime) -> ArraySlice<ManifestEntry> {
        var surplus = retentionBytes.map { manifest.size - $0 } ?? -1
        var count = 0
        for entry in manifest.entries {
            // The sizes within a page are not known. Its download is worthwhile once a full extent could be deleted.
            let firstExtentSize = entry.kind == .page ? Int64(ExtentContent.largest) : entry.size
            guard isExpired(entry, now: now) || surplus >= firstExtentSize else { break }
            count += 1
            surplus -= entry.size
            if entry.kind == .page { break }
        }
        return manifest.entries.prefix(count)
    }

    private func isExpired(_ entry: ManifestEntry, now: WallTime) -> Bool {
        guard let retentionMs else { return false }
        return entry.index.retentionTimestamp < now.timestamp - retentionMs
    }
}
