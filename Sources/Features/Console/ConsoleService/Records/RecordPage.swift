/// Records as JSON, up to a number and a size.
struct RecordPage {
    private(set) var records: [[UInt8]] = []
    private let limit: Int
    private var bytesLeft: Int

    init(limit: Int, bytes: Int) { (self.limit, bytesLeft) = (limit, bytes) }

    /// Returns false, without making the record, if the page is full.
    @discardableResult
    mutating func append(_ record: @autoclosure () -> [UInt8]) -> Bool {
        guard records.count < limit, bytesLeft > 0 else { return false }
        records.append(record())
        bytesLeft -= records[records.count - 1].count
        return true
    }
}
