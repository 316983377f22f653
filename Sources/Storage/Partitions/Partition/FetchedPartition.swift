import MartletBytes
public import MartletFiles
public import MartletKafkaProtocol
public import MartletLogStorage
public import MartletReplication

/// The result of a fetch for one partition. Its records stay where they are until the response is written.
public struct FetchedPartition: Sendable {
    /// An error, or the partition's offsets.
    public var header: FetchResponsePartition
    public private(set) var records: FetchedRecords?
    /// Has to be kept as long as the file of the records.
    public private(set) var lease: FileLease?
    /// The size of the records.
    public private(set) var byteCount = 0
    /// How many bytes at their beginning the kernel could send from a file.
    public private(set) var sendableCount = 0
    /// Whether there was something to read, but no space for it in the response.
    public private(set) var wasLeftOut = false
    /// Where the reader's feed ended; -1 with an error.
    public internal(set) var readableEnd: Int64 = -1
    /// The `generation` of that feed.
    public internal(set) var generation = 0
    /// Whether the records were looked for in the bucket. If there are none, that does not mean that the log has a
    /// gap: the feed tells when to look again.
    public internal(set) var isRemote = false

    public init(index: Int32, error: ErrorCode = .none) {
        header = FetchResponsePartition(index: index, errorCode: error)
    }

    /// The response for a partition that was not even looked at: Kafka gives these an empty list where others have
    /// null.
    public init(index: Int32, unread error: ErrorCode) {
        header = FetchResponsePartition(index: index, errorCode: error, abortedTransactions: [])
    }

    mutating func add(_ read: LogRead, lease: FileLease?) {
        self.lease = lease
        byteCount = read.count
        records = .file(read)
        sendableCount = read.storedFile.descriptor == nil ? 0 : read.storedCount
    }

    mutating func add(_ read: TailRead) {
        byteCount = read.byteCount
        records = .memory(read)
    }

    /// Drops the records, because the response has no space for them.
    public mutating func leaveOut() {
        records = nil
        lease = nil
        byteCount = 0
        sendableCount = 0
        wasLeftOut = true
    }
}

/// The place of fetched records.
public enum FetchedRecords: Sendable {
    case file(LogRead)
    case memory(TailRead)

    /// A copy of the records. This may wait for the disk.
    ///
    /// - Throws: if the segment's file cannot be read.
    public func bytes() throws(FileError) -> [UInt8] {
        switch self {
        case .memory(let read):
            return read.slices.reduce(into: []) { bytes, slice in slice.withUnsafeBytes { bytes.append(contentsOf: $0) }
            }
        case .file(let read):
            var bytes = [UInt8](repeating: 0, count: read.count)
            var done = 0
            try bytes.withUnsafeMutableBufferPointer { (bytes) throws(FileError) in
                while done < bytes.count {
                    let part = UnsafeMutableRawBufferPointer(rebasing: UnsafeMutableRawBufferPointer(bytes)[done...])
                    let count = try read.segment.file.read(into: part, at: read.position + Int64(done))
                    guard count > 0 else { break }
                    done += count
                }
            }
            bytes.removeLast(read.count - done)
            return bytes
        }
    }
}
