import Bytes
import Files
import KafkaProtocol
import LogStorage
import Partitions
import Replication
import Runtime

/// Writes the response to one fetch. Everything but the records goes into the connection's output; large records go
/// directly from their file to the socket.
struct FetchResponseBuilder {
    private let frame: ResponseFrame
    private let partitionCount: Int
    private var writer: FetchResponseWriter
    /// The next partition, and the first one of the next topic.
    private var (place, topicEnd) = (0, 0)
    /// Bytes that go directly from files to the socket: of the partition at `place`, and of all.
    private var (sentBytes, fileBytes) = (0, 0)

    /// The fields of a response besides its partitions.
    struct Head {
        let reply: Reply
        var sessionID: Int32
        var throttleMs: Int32 = 0
        var topicCount = 0
        /// The response has the first so many reads.
        var partitionCount = 0
        /// The endpoints of the brokers that the partitions name as their leaders.
        var nodeEndpoints: [NodeEndpoint] = []
    }

    private init(_ head: Head, into output: inout ByteWriter) {
        partitionCount = head.partitionCount
        frame = ResponseFrame(head.reply, into: &output)
        writer = FetchResponseWriter(
            version: head.reply.version, throttleTimeMs: head.throttleMs, sessionId: head.sessionID,
            topicCount: head.topicCount, into: &output)
    }

    /// - Parameter reads: the partitions of a topic follow one another.
    static func write(_ head: Head, _ reads: inout [PartitionRead], to session: ClientSession) {
        let connection = session.connection
        guard connection.isOpen else { return }
        var builder = connection.withOutput { FetchResponseBuilder(head, into: &$0) }
        do {
            while try connection.withOutput({ try builder.writeUpToFile(head, &reads, into: &$0) }) {
                builder.sendFile(&reads[builder.place].fetched, to: connection)
            }
        } catch {
            // The response's length is written already, so the response cannot be replaced by an error.
            session.abort("the response to a fetch: \(error)")
        }
    }

    /// Goes on up to the next records that are sent from their file. Returns false at the end of the response.
    private mutating func writeUpToFile(_ head: Head, _ reads: inout [PartitionRead], into output: inout ByteWriter)
        throws -> Bool
    {
        while place < partitionCount {
            if sentBytes == 0 {
                if place == topicEnd { beginTopic(reads, into: &output) }
                if beginPartition(&reads[place].fetched, into: &output) { return true }
            }
            try endPartition(&reads[place].fetched, into: &output)
        }
        try writer.end(nodeEndpoints: head.nodeEndpoints, into: &output)
        frame.end(in: &output, elsewhere: fileBytes)
        return false
    }

    private mutating func beginTopic(_ reads: [PartitionRead], into output: inout ByteWriter) {
        let key = reads[place].interest.target.key
        repeat {
            topicEnd += 1
        } while topicEnd < partitionCount && reads[topicEnd].interest.target.key.isSameTopic(as: key)
        var name = key.name.text
        let count = topicEnd - place
        name.withUTF8 { name in
            writer.beginTopic(
                name: UnsafeRawBufferPointer(name), topicId: key.topicID, partitionCount: count, into: &output)
        }
    }

    /// Returns whether `sendFile` has to follow.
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
        connection.sendFile(read.storedFile, descriptor: descriptor, position: read.position, count: sentBytes)
    }

    private mutating func endPartition(_ fetched: inout FetchedPartition, into output: inout ByteWriter) throws {
        if sentBytes < fetched.byteCount { try copy(fetched.records, into: &output) }
        writer.endPartition(fetched.header, into: &output)
        (place, sentBytes) = (place + 1, 0)
        if place == topicEnd { writer.endTopic(into: &output) }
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
                guard count == destination.count else { throw FileError("read", file.path, code: 5) }
                return count
            }
        }
    }
}
