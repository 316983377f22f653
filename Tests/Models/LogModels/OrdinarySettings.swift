import MartletClocks
import MartletLogStorage

extension LogConfiguration {
    /// Ordinary values, from which a test of a log without a broker starts.
    package init() {
        self.init(
            segmentBytes: 1 << 30, segmentMs: 7 * 86_400_000, segmentJitterMs: 0, segmentIndexBytes: 10 << 20,
            indexIntervalBytes: 4096, retentionMs: 7 * 86_400_000, retentionBytes: -1, cleanupPolicy: .delete,
            flushMessages: 1, flushMs: .max, fileDeleteDelayMs: 60_000, preallocate: false,
            deleteRetentionMs: 86_400_000, minCompactionLagMs: 0, maxCompactionLagMs: .max, minCleanableDirtyRatio: 0.5,
            maxMessageBytes: 1_048_588)
    }
}

extension CompactionOptions {
    /// Ordinary values, from which a test of a compaction without a broker starts.
    package init(secret: (UInt64, UInt64), now: WallTime) {
        self.init(
            mapBytes: 128 << 20, mapLoadFactor: 0.9, bufferBytes: 512 << 10, maximumDecompressedSize: 64 << 20,
            expiresDeletions: true, secret: secret, now: now, expiryTime: now)
    }
}
