import MartletRuntime

/// Records as JSON, up to a number, a size, and a time that it takes to make them.
struct RecordPage {
    private(set) var records: [[UInt8]] = []
    private let limit: Int
    private let maximumBytes: Int
    private let reserveMemory: (_ bytes: Int) -> Bool
    private var byteCount = 0
    private var lacksMemory = false
    private var time = DecodingTime()

    /// Makes a page that ends with `limit` records, or with the record that reaches `bytes`.
    ///
    /// - Parameter reserveMemory: gets the size that the page would have with each record. If it returns false, the page ends
    ///   before that record, unless it is the first.
    init(limit: Int, bytes: Int, reserveMemory: @escaping (_ bytes: Int) -> Bool = { _ in true }) {
        self.limit = limit
        maximumBytes = bytes
        self.reserveMemory = reserveMemory
    }

    /// Adds a record. Returns false if the page is full.
    @discardableResult
    mutating func append(_ record: @autoclosure () -> [UInt8]) -> Bool {
        guard records.count < limit, byteCount < maximumBytes, !lacksMemory, !time.isUsedUp else { return false }
        let json = time.measure(record)
        lacksMemory = !reserveMemory(byteCount + json.count)
        guard !lacksMemory || records.isEmpty else { return false }
        records.append(json)
        byteCount += json.count
        return true
    }
}

/// Limits how long one request decodes records before its thread serves others. A schema can make a small record
/// costly.
struct DecodingTime {
    private static let limit = Interval.milliseconds(200)
    /// No record counts for more, so that a single pause of the thread does not shorten a page.
    private static let limitPerRecord = Interval.milliseconds(50)

    private var used = Interval.zero

    var isUsedUp: Bool { used >= Self.limit }

    mutating func measure<Value>(_ decodeRecord: () -> Value) -> Value {
        let start = MonotonicTime.current()
        let value = decodeRecord()
        used = used + min(MonotonicTime.current() - start, Self.limitPerRecord)
        return value
    }
}
