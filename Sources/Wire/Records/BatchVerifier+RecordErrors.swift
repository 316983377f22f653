import MartletClocks

/// The rules for individual records.
extension BatchVerifier {
    static let badTimestamps = "records have timestamps that the topic does not take"

    /// Whether some record breaks a rule. `explain` then finds out which ones.
    @inline(__always)
    func isRefused(_ header: RecordBatchHeader, _ summary: RecordSummary) -> Bool {
        if rules.requiresKeys, summary.recordsWithoutKey > 0 { return true }
        guard header.attributes.timestampType == .createTime else {
            return timestampError(header.maxTimestamp, header, at: 0) != nil
        }
        guard rules.timestampType == .createTime else { return false }
        return summary.minTimestamp != .max && !rules.allows(timestamp: summary.minTimestamp, now: now)
            || !rules.allows(timestamp: summary.maxTimestamp, now: now)
    }

    /// Throws the rejection that names the records.
    func explain(_ header: RecordBatchHeader, _ records: UnsafeRawBufferPointer) throws(BatchRejection) {
        var errors: [BatchRejection.RecordError] = []
        var count = 0
        var isTimestampError = false
        var iterator = RecordIterator(records, count: header.recordCount)
        var index: Int32 = 0
        while let record = try? iterator.next() {
            // Further records change nothing in the rejection, and writing their reasons takes long.
            if isTimestampError, errors.count == BatchRejection.maximumRecordErrors { break }
            var problem: String?
            if rules.requiresKeys, record.key == nil {
                problem = "a record without a key in a compacted topic"
            } else if let error = timestampError(header.timestamp(of: record), header, at: index) {
                problem = error
                isTimestampError = true
            }
            if let problem {
                count += 1
                if errors.count < BatchRejection.maximumRecordErrors {
                    errors.append(BatchRejection.RecordError(batchIndex: index, message: problem))
                }
            }
            index += 1
        }
        guard count > 0 else { return }
        throw BatchRejection(
            isTimestampError ? .invalidTimestamp : .invalidRecord,
            isTimestampError ? BatchVerifier.badTimestamps : "\(count) records without a key in a compacted topic",
            isMessageForClient: true, recordErrors: errors)
    }

    private func timestampError(_ timestamp: Int64, _ header: RecordBatchHeader, at index: Int32) -> String? {
        if rules.timestampType == .createTime, timestamp != -1 {
            if rules.allows(timestamp: timestamp, now: now) { return nil }
            let (side, limit) =
                timestamp > now.timestamp
                ? ("after", rules.timestampAfterMaxMs) : ("before", rules.timestampBeforeMaxMs)
            return "record \(index) has timestamp \(timestamp), more than message.timestamp.\(side).max.ms=\(limit) "
                + "\(side) the broker's time \(now.timestamp)"
        }
        return header.attributes.timestampType == .logAppendTime
            ? "the broker sets log append times, not the producer" : nil
    }
}
