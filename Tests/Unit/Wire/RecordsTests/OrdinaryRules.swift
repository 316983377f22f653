import MartletRecords

extension VerificationRules {
    /// Ordinary values, from which a test starts.
    init() {
        self.init(
            maximumBatchSize: 1_048_588, timestampType: .createTime, timestampBeforeMaxMs: .max,
            timestampAfterMaxMs: 3_600_000, requiresKeys: false, verifiesCompressed: true,
            maximumDecompressedSize: 64 << 20)
    }
}
