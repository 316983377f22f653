import MartletBytes
import MartletFiles
import MartletKafkaProtocol
import MartletLogStorage
import MartletPartitions
import MartletReplication
import MartletRuntime

/// Writes the response to one fetch. Everything but the records goes into the connection's output; large records go
/// directly from their file to the socket.
///
/// `sendFile` cannot be called while the output is borrowed. So the builder writes in rounds: up to the next records
/// that are in a file, then those records, and on from where it stopped.
struct FetchResponseBuilder {
    /// Enough for the fields of most partitions and topics.
    private static let usualRowBytes = 64

    private let frame: ResponseFrame
    private let partitionCount: Int
    private var writer: FetchResponseWriter
    /// The index of the read that is being written.
    private var index = 0
    /// The index of the first read of the next topic.
    private var topicEnd = 0
    /// The bytes of the read at `index` that were sent from their file. If there are any, its header is written.
    private var sentBytes = 0
    /// The bytes of all reads that were sent from files. They count for the frame's length, but are not in the output.
    private var fileBytes = 0

    /// The fields of a response besides its partitions.
    struct Head {
        let reply: Reply
        var sessionID: Int32
        var throttleMs: Int32 = 0
        var topicCount = 0
        /// How many of the reads the response has, counted from the first.
        var partitionCount = 0
        /// The bytes of their records that are not sent from a file.
        var copiedBytes = 0
        /// The endpoints of the brokers that the partitions name as their leaders.
        var nodeEndpoints: [NodeEndpoint] = []
    }

    private init(_ head: Head, into output: inout ByteWriter) {
        partitionCount = head.partitionCount
        // An output that grew step by step would copy the records again at each step.
        output.reserve(head.copiedBytes + (head.partitionCount + head.topicCount) * Self.usualRowBytes)
        frame = ResponseFrame(head.reply, into: &output)
        writer = FetchResponseWriter(
            version: head.reply.version, throttleTimeMs: head.throttleMs, sessionId: head.sessionID,
            topicCount: head.topicCount, into: &output)
    }

    /// Writes the whole response, or aborts the connection if a file cannot be read.
    ///
    /// - Parameter reads: the partitions of a topic follow one another.
    static func write(_ head: Head, reads: inout [PartitionRead], to session: ClientSession) {
        let connection = session.connection
        guard connection.isOpen else { return }
        var builder = connection.withOutput { FetchResponseBuilder(head, into: &$0) }
        do {
            while true {
                let hasReachedFile = try connection.withOutput {
                    try builder.writeUpToFile(head, reads: &reads, into: &$0)
                }
                guard hasReachedFile else { return }
                builder.sendFile(&reads[builder.index].fetched, to: connection)
            }
        } catch {
            // The response's length is written already, so the response cannot be replaced by an error.
            session.abort("the response to a fetch: \(error)")
        }
    }

    /// Writes up to the next records that are sent from their file. Returns false at the end of the response.
    private mutating func writeUpToFile(_ head: Head, reads: inout [PartitionRead], into output: inout ByteWriter)
        throws -> Bool
    {
        while index < partitionCount {
            if sentBytes == 0 {
                if index == topicEnd { beginTopic(reads, into: &output) }
                let sendsFile = beginPartition(&reads[index].fetched, into: &output)
                if sendsFile { return true }
            }
            try endPartition(&reads[index].fetched, into: &output)
        }
        try writer.end(nodeEndpoints: head.nodeEndpoints, into: &output)
        frame.end(in: &output, elsewhere: fileBytes)
        return false
    }

    private mutating func beginTopic(_ reads: [PartitionRead], into output: inout ByteWriter) {
        let key = reads[index].interest.target.key
        repeat {
            topicEnd += 1
        } while topicEnd < partitionCount && reads[topicEnd].interest.target.key.isSameTopic(as: key)
        var name = key.name.text
        let count = topicEnd - index
        name.withUTF8 { name in
            writer.beginTopic(
                name: UnsafeRawBufferPointer(name), topicId: key.topicID, partitionCount: count, into: &output)
        }
    }

    /// Writes a partition's header. Returns whether `sendFile` has to follow.
    private mutating func beginPartition(_ fetched: inout FetchedPartition, into output: inout ByteWriter) -> Bool {
        writer.beginPartition(fetched.header, recordsLength: fetched.byteCount, into: &output)
        return fetched.sendableCount >= HostedPartition.fileThreshold
    }

    private mutating func sendFile(_ fetched: inout FetchedPartition, to connection: Connection) {
        guard case .file(let read) = fetched.records, let descriptor = read.storedFile.descriptor else {
            preconditionFailure("only bytes of an open file can be sent from it")
        }
        sentBytes = fetched.sendableCount
        fileBytes += sentBytes
        let owner = LeasedFile(file: read.storedFile, lease: fetched.lease)
        connection.sendFile(owner, descriptor: descriptor, position: read.position, count: sentBytes)
    }

    private mutating func endPartition(_ fetched: inout FetchedPartition, into output: inout ByteWriter) throws {
        if sentBytes < fetched.byteCount { try copy(fetched.records, into: &output) }
        writer.endPartition(fetched.header, into: &output)
        index += 1
        sentBytes = 0
        if index == topicEnd { writer.endTopic(into: &output) }
    }

    /// Copies the records that are not sent from their file.
    private func copy(_ records: FetchedRecords?, into output: inout ByteWriter) throws {
        switch records {
        case nil: break
        case .memory(let read): for slice in read.slices { output.write(slice) }
        case .file(let read):
            let file = read.segment.file
            try output.append(atMost: read.count - sentBytes) { destination throws in
                let count = try file.read(into: destination, at: read.position + Int64(sentBytes))
                // A file that ends too early counts as an I/O error (EIO).
                guard count == destination.count else { throw FileError("read", file.path, code: 5) }
                return count
            }
        }
    }
}

/// Keeps a file and its lease until the connection has sent the records.
private final class LeasedFile: SimulatedFileSource {
    private let file: any File
    private let lease: FileLease?

    init(file: any File, lease: FileLease?) {
        self.file = file
        self.lease = lease
    }

    func copyBytes(at position: Int64, into buffer: UnsafeMutableRawBufferPointer) -> Int? {
        (file as? any SimulatedFileSource)?.copyBytes(at: position, into: buffer)
    }
}
