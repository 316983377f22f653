import MartletBugInjection
import MartletBytes
import MartletFiles
import MartletRecords

/// Bytes of whole batches, all of them checked, that may be sent as they are.
public struct LogRead: Sendable {
    public var segment: SegmentRef
    /// Where in the segment's file they begin.
    public var position: Int64
    public var count: Int
    /// The lowest offset that a record behind these bytes can have.
    public var nextOffset: Int64
}

extension LogRead {
    /// The segment's own file. Unlike `segment.file`, it lacks the batches that were in the log's buffer at the time of
    /// the read.
    public var storedFile: any File { patched?.base ?? segment.file }
    /// How many of the bytes are in `storedFile`. They come first.
    public var storedCount: Int { patched.map { min(max(Int($0.patchedFrom - position), 0), count) } ?? count }

    private var patched: PatchedFile? {
        type(of: segment.file) == PatchedFile.self ? unsafeDowncast(segment.file, to: PatchedFile.self) : nil
    }

    /// `isCached` looks at one byte in so many.
    private static var probeInterval: Int64 { Threshold.recentBytes.isSmall ? 512 : 256 << 10 }

    /// Whether the bytes seem to be in the page cache, judged by a sample. Does not wait for the disk.
    ///
    /// - Throws: if the file cannot be read.
    public func isCached() throws(FileError) -> Bool {
        let last = position + Int64(count) - 1
        var probe = min(position + LogRead.probeInterval, last)
        while true {
            guard try LogRead.isCached(probe, of: segment.file) else { return false }
            if probe >= last { return true }
            probe = min(probe + LogRead.probeInterval, last)
        }
    }

    private static func isCached(_ position: Int64, of file: any File) throws(FileError) -> Bool {
        try withUnsafeTemporaryAllocation(byteCount: 1, alignment: 1) { byte throws(FileError) in
            try file.readCached(into: byte, at: position) != nil
        }
    }

    /// Reads the batches from the disk itself, past the page cache, and compares their checksums. Blocks.
    ///
    /// - Returns: the position in the file of the first batch that is not as it was written; nil if all are.
    /// - Throws: if the file cannot be read.
    public func readBack() throws(FileError) -> Int64? {
        try segment.file.withStoredBytes(at: position, count: count) { bytes in
            var batches = RecordBatches(bytes)
            var whole = 0
            while let batch = try? batches.next(), batch.isChecksumValid { whole += batch.bytes.count }
            return whole == count ? nil : position + Int64(whole)
        }
    }

    /// Reads the bytes into the page cache. Blocks.
    ///
    /// - Throws: if the file cannot be read.
    public func load() throws(FileError) {
        let window = MutableBuffer(uninitializedCount: min(count, BatchWalker.contentWindow))
        var done = 0
        while done < count {
            let part = UnsafeMutableRawBufferPointer(rebasing: window.bytes[..<min(window.count, count - done)])
            let read = try segment.file.read(into: part, at: position + Int64(done))
            guard read > 0 else { return }
            done += read
        }
    }
}

/// A reference to a segment's file, which stays open and readable while the reference exists.
public struct SegmentRef: Sendable {
    public let file: any File
    public let baseOffset: Int64
}

public enum LogReadOutcome: Sendable {
    case bytes(LogRead)
    /// No batch lies between the offset and the bound, or the first one is larger than wanted.
    case empty
    /// The offset lies before the log's local start or past its end.
    case offsetOutOfRange
    /// These offsets are lost to damage on the disk; those before and behind can be read.
    case corrupt(Range<Int64>)
}

/// The result of a query that may need the disk.
public enum LogQueryResult<Value: Sendable>: Sendable {
    case ready(Value)
    /// The response needs the disk: run the job on the blocking pool, then give its result to `Log.finish`.
    case needsDisk(LogJob<Value>)
    case failed(FileError)
}

/// A query of a log that needs the disk. The job has its own copy of the segments and may run on any thread.
public struct LogJob<Value: Sendable>: Sendable {
    typealias Query = @Sendable (inout SegmentSet, ReadMode) throws(ReadFailure) -> Value

    var segments: SegmentSet
    let query: Query
    /// See `Log.beginQuery`.
    let readOffset: Int64?
    /// nil for a query that came while the log was being truncated: the job does nothing, and `finish` repeats the
    /// query.
    let generation: UInt64?

    /// The same job, which keeps no file open while it waits for its turn.
    public func withoutOpenFiles() -> LogJob {
        var job = self
        job.segments.closeFiles()
        return job
    }

    /// Blocks until the disk has done the read.
    public func run() -> LogJobResult<Value> {
        if generation == nil { return LogJobResult(job: self, segments: segments, outcome: .failure(.needsDisk)) }
        var segments = segments
        let outcome = Result { () throws(ReadFailure) in try query(&segments, .blocking) }
        return LogJobResult(job: self, segments: segments, outcome: outcome)
    }
}

/// What a `LogJob` found, for `Log.finish`.
public struct LogJobResult<Value: Sendable>: Sendable {
    let job: LogJob<Value>
    let segments: SegmentSet
    let outcome: Result<Value, ReadFailure>

    init(job: LogJob<Value>, segments: consuming SegmentSet, outcome: Result<Value, ReadFailure>) {
        // The results of many jobs may wait for a busy shard.
        segments.closeFiles()
        self.job = job
        self.segments = segments
        self.outcome = outcome
    }
}

extension Log {
    /// Plans a read of whole batches from the one that holds `offset` on, out of one segment.
    ///
    /// - Parameters:
    ///   - maximumBytes: the most that is returned, but for the first batch when `atLeastOneBatch`.
    ///   - upTo: the offset at which readers of this kind have to stop (high watermark, last stable offset, log end).
    ///   - copyLimit: if given, the result has a copy of the batches and keeps no file open. It is empty if the limit has
    ///     been reached.
    public func read(
        from offset: Int64, maximumBytes: Int, upTo: Int64, atLeastOneBatch: Bool = true,
        copyingWithin copyLimit: (any CopyLimit)? = nil
    ) -> LogQueryResult<LogReadOutcome> {
        guard offset >= localStartOffset, offset <= logEndOffset else { return .ready(.offsetOutOfRange) }
        let request = ReadRequest(
            offset: offset, maximumBytes: max(maximumBytes, 0), upTo: min(upTo, writtenOffset),
            atLeastOneBatch: atLeastOneBatch, epochs: epochs)
        if request.offset >= request.upTo { return .ready(.empty) }
        if let copyLimit { return copy(request, within: copyLimit) }
        if buffer.isEmpty { return read(request) }
        let result = includingBuffer { read(request) }
        guard case .ready(.bytes(let found)) = result else { return result }
        return .ready(.bytes(withoutBuffer(found)))
    }

    private func read(_ request: ReadRequest) -> LogQueryResult<LogReadOutcome> {
        do throws(ReadFailure) {
            if isTruncating { throw .needsDisk }
            return .ready(try segments.read(request, .cached))
        } catch {
            return deferred(error, readOffset: request.offset) { (segments, mode) throws(ReadFailure) in
                try segments.read(request, mode)
            }
        }
    }

    /// An offset from which on the log has at least so many bytes; its start if it is smaller.
    public func offset(bytesBeforeEnd bytes: Int64) -> LogQueryResult<Int64> {
        beginQuery { [localStartOffset] (set, mode) throws(ReadFailure) in
            var missing = bytes
            for index in set.segments.indices.reversed() {
                let position = set.segments[index].writtenSize - missing
                missing = -position
                guard position > 0 else { continue }
                let location = set.location
                guard
                    let start = try? set.segments[index].start(
                        location, mode, where: { entry, _ in Int64(entry.position) <= position })
                else {
                    if mode == .cached { throw .needsDisk }
                    return max(set.segments[index].baseOffset, localStartOffset)
                }
                return max(start.expectedOffset, localStartOffset)
            }
            return localStartOffset
        }
    }

    /// Makes reads verify the checksums of all batches again: the disk may have changed them since.
    public func forgetVerification() {
        for index in segments.segments.indices {
            segments.segments[index].verified = VerifiedBlocks(end: segments.segments[index].writtenSize)
        }
    }

    /// Whether the read covers only batches written so recently that they are surely in the page cache.
    public func isRecent(_ read: LogRead) -> Bool {
        read.segment.baseOffset == segments.active.baseOffset
            && segments.active.writtenSize - read.position <= Log.recentBytes
    }

    private static var recentBytes: Int64 { Threshold.recentBytes.isSmall ? 512 : 8 << 20 }

    /// Completes a query with the result of its job. May return a new job if the log was cut meanwhile, or if the first
    /// job had too few segments. During a truncation it always does, so the caller should wait until that has ended.
    public func finish<Value>(_ result: LogJobResult<Value>) -> LogQueryResult<Value> {
        let job = result.job
        guard job.generation == generation else { return beginQuery(readOffset: job.readOffset, job.query) }
        segments.absorb(result.segments)
        switch result.outcome {
        case .success(let value): return .ready(value)
        case .failure(.needsAllSegments): return beginQuery(readOffset: nil, job.query)
        case .failure(.file(let error)): return .failed(error)
        // A blocking read handles every other failure itself.
        case .failure: return .failed(location.unreadable)
        }
    }

    /// - Parameter readOffset: for a query that uses only `SegmentSet.read`, the lowest offset that it reads. Its job
    ///   then gets a subset of the segments.
    func beginQuery<Value>(readOffset: Int64? = nil, _ query: @escaping LogJob<Value>.Query) -> LogQueryResult<Value> {
        includingBuffer {
            do throws(ReadFailure) {
                if isTruncating { throw .needsDisk }
                return .ready(try query(&segments, .cached))
            } catch {
                return deferred(error, readOffset: readOffset, query)
            }
        }
    }

    /// The result of a query that could not be served from memory.
    private func deferred<Value>(
        _ failure: ReadFailure, readOffset: Int64?, _ query: @escaping LogJob<Value>.Query
    ) -> LogQueryResult<Value> {
        if case .file(let error) = failure { return .failed(error) }
        let needed = readOffset.map { segments.subset(forReadAt: $0) } ?? segments
        return .needsDisk(
            LogJob(segments: needed, query: query, readOffset: readOffset, generation: isTruncating ? nil : generation))
    }
}

extension SegmentSet {
    mutating func read(_ request: ReadRequest, _ mode: ReadMode) throws(ReadFailure) -> LogReadOutcome {
        // The segment may have been deleted since the query began.
        guard request.offset >= segments[0].baseOffset else { return .offsetOutOfRange }
        var index = index(containing: request.offset)
        while index < segments.count, segments[index].baseOffset < request.upTo {
            if segments[index].writtenSize == 0, segments[index].damage.isEmpty {
                index += 1
                continue
            }
            willRead(index)
            switch try segments[index].read(request, hints: hints, location, mode) {
            case .none: index += 1
            case .tooLarge: return .empty
            case .damaged(let offsets): return .corrupt(offsets)
            case .bytes(let range, let nextOffset):
                let base = segments[index].baseOffset
                hints.insert(nextOffset, in: base, at: range.upperBound)
                let file = try segments[index].openLog(location)
                return .bytes(
                    LogRead(
                        segment: SegmentRef(file: file, baseOffset: base), position: range.lowerBound,
                        count: Int(range.upperBound - range.lowerBound), nextOffset: nextOffset))
            }
        }
        if let firstOmittedOffset, firstOmittedOffset < request.upTo { throw .needsAllSegments }
        return .empty
    }
}
