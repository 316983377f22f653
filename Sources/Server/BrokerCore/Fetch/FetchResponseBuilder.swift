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
    /// Bytes that go directly from files to the socket.
    private var fileBytes = 0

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
    static func write(_ head: Head, _ reads: [PartitionRead], to session: ClientSession) {
        let connection = session.connection
        guard connection.isOpen else { return }
        var builder = connection.withOutput { FetchResponseBuilder(head, into: &$0) }
        do {
            while let read = try connection.withOutput({ try builder.writeUpToFile(head, reads, into: &$0) }) {
                connection.sendFile(read.file, descriptor: read.descriptor, position: read.position, count: read.count)
            }
        } catch {
            // The response's length is written already, so the response cannot be replaced by an error.
            session.abort("the response to a fetch: \(error)")
        }
    }

    private typealias FileRead = (file: any File, descriptor: Int32, position: Int64, count: Int)

    /// Goes on up to the next records that have to be sent from their file, and returns these; nil at the end of the response.
    private mutating func writeUpToFile(
        _ head: Head, _ reads: [PartitionRead], into output: inout ByteWriter
    ) throws -> FileRead? {
        if place > 0 { endPartition(reads[place - 1], into: &output) }
        while place < partitionCount {
            if place == topicEnd { beginTopic(reads, into: &output) }
            let byteCount = reads[place].fetched.byteCount
            writer.beginPartition(reads[place].fetched.header, recordsLength: byteCount, into: &output)
            place += 1
            if byteCount > 0, let read = try write(reads[place - 1].fetched.records, into: &output) { return read }
            endPartition(reads[place - 1], into: &output)
        }
        try writer.end(nodeEndpoints: head.nodeEndpoints, into: &output)
        frame.end(in: &output, elsewhere: fileBytes)
        return nil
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

    private func endPartition(_ read: borrowing PartitionRead, into output: inout ByteWriter) {
        writer.endPartition(read.fetched.header, into: &output)
        if place == topicEnd { writer.endTopic(into: &output) }
    }

    /// Copies the records into the output, or returns where they are if they go directly to the socket.
    private mutating func write(_ records: FetchedRecords?, into output: inout ByteWriter) throws -> FileRead? {
        switch records {
        case nil: break
        case .memory(let read): for slice in read.slices { output.write(slice) }
        case .file(let read):
            let file = read.segment.file
            if read.count >= HostedPartition.fileThreshold, let descriptor = file.descriptor {
                fileBytes += read.count
                return (file, descriptor, read.position, read.count)
            }
            try output.append(atMost: read.count) { destination throws in
                let count = try file.read(into: destination, at: read.position)
                guard count == destination.count else { throw FileError("read", file.path, code: 5) }
                return count
            }
        }
        return nil
    }
}
