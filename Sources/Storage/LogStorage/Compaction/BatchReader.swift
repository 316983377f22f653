import MartletBytes
import MartletFiles
import MartletRecords

/// Reads the batches of a segment in order and compares their checksums.
struct BatchReader: ~Copyable {
    private let segment: Int64
    /// Where the last batch ends.
    private let endOffset: Int64
    private var window: FileWindow
    private var expectedOffset: Int64
    private var offsets: OffsetVerifier

    /// Where the next batch begins.
    private(set) var position: Int64 = 0
    /// Bytes that were read from the file.
    var bytesRead: Int { window.bytesRead }

    init(_ segment: inout Segment, _ location: LogLocation, bufferSize: Int) throws(CompactionError) {
        let file: any File
        do {
            file = try segment.openLog(location)
        } catch .file(let error) {
            throw .file(error)
        } catch {
            throw .file(location.unreadable)
        }
        self.segment = segment.baseOffset
        endOffset = segment.nextOffset
        window = FileWindow(file, end: segment.writtenSize, size: max(bufferSize, RecordBatchHeader.size))
        expectedOffset = segment.baseOffset
        offsets = OffsetVerifier(checksums: segment.offsetChecksums, expectedOffset: segment.baseOffset)
    }

    var isAtEnd: Bool { position >= window.end }

    /// The next batch, valid until the next call; nil at the end.
    mutating func next() throws(CompactionError) -> RecordBatchView? {
        let corrupt = CompactionError.corrupt(segment: segment, position: position)
        guard position < window.end else {
            guard expectedOffset == endOffset else { throw corrupt }
            return nil
        }
        var bytes = try load(RecordBatchHeader.size)
        guard let header = RecordBatchHeader(plausible: bytes), header.baseOffset >= expectedOffset,
            header.nextOffset <= endOffset, Int64(header.totalSize) <= window.end - position
        else { throw corrupt }
        if bytes.count < header.totalSize { bytes = try load(header.totalSize) }
        guard let batch = try? RecordBatchView(bytes), batch.isChecksumValid else { throw corrupt }
        do {
            try offsets.add(header, at: position)
        } catch {
            throw corrupt
        }
        position += Int64(header.totalSize)
        expectedOffset = header.nextOffset
        return batch
    }

    private mutating func load(_ count: Int) throws(CompactionError) -> UnsafeRawBufferPointer {
        do {
            return try window.load(count, at: position)
        } catch {
            throw .file(error)
        }
    }
}
