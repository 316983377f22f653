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
    private let reply: Reply
    private let sessionID: Int32
    private let throttleMs: Int32
    /// The endpoints of the brokers that the partitions name as their leaders.
    private let nodeEndpoints: [NodeEndpoint]
    /// The partitions of a topic follow one another.
    private let reads: [PartitionRead]
    private let topicCount: Int

    init(
        reply: Reply, sessionID: Int32, throttleMs: Int32 = 0, nodeEndpoints: [NodeEndpoint] = [],
        reads: [PartitionRead]
    ) {
        self.reply = reply
        self.sessionID = sessionID
        self.throttleMs = throttleMs
        self.nodeEndpoints = nodeEndpoints
        let runs = FetchResponseBuilder.topicRuns(reads)
        // A topic can come up again only if there are at least three runs.
        self.reads = runs > 2 ? FetchResponseBuilder.grouped(reads) : reads
        topicCount = runs > 2 ? FetchResponseBuilder.topicRuns(self.reads) : runs
    }

    /// The number of runs: successive partitions of the same topic.
    private static func topicRuns(_ reads: [PartitionRead]) -> Int {
        reads.indices.count { !isSameTopic(reads, $0, $0 - 1) }
    }

    /// Whether both indexes exist and hold partitions of the same topic.
    private static func isSameTopic(_ reads: [PartitionRead], _ place: Int, _ other: Int) -> Bool {
        guard reads.indices.contains(place), reads.indices.contains(other) else { return false }
        return reads[place].interest.target.key.isSameTopic(as: reads[other].interest.target.key)
    }

    /// Puts the partitions of each topic together. Topics stay in the order in which they first occur.
    private static func grouped(_ reads: [PartitionRead]) -> [PartitionRead] {
        var topics: [[PartitionRead]] = []
        var places: [FetchKey: Int] = [:]
        for read in reads {
            var key = read.interest.target.key
            key.partition = 0
            if let place = places[key] {
                topics[place].append(read)
            } else {
                places[key] = topics.count
                topics.append([read])
            }
        }
        return topics.flatMap { $0 }
    }

    func write(to session: ClientSession) {
        let connection = session.connection
        guard connection.isOpen else { return }
        var (frame, writer) = connection.withOutput { output in
            let frame = ResponseFrame(reply, into: &output)
            var writer = FetchResponseWriter(
                version: reply.version, throttleTimeMs: throttleMs, sessionId: sessionID, topicCount: topicCount,
                into: &output)
            begin(0, &writer, &output)
            return (frame, writer)
        }
        do {
            var fileBytes = 0
            for place in reads.indices {
                fileBytes += try write(reads[place].fetched.records, to: connection)
                connection.withOutput { output in
                    end(place, &writer, &output)
                    begin(place + 1, &writer, &output)
                }
            }
            try connection.withOutput { output throws in
                try writer.end(nodeEndpoints: nodeEndpoints, into: &output)
                frame.end(in: &output, elsewhere: fileBytes)
            }
        } catch {
            // The response's length is written already, so the response cannot be replaced by an error.
            session.abort("the response to a fetch: \(error)")
        }
    }

    /// Writes the part before a partition's records; nothing if `place` is behind the last partition.
    private func begin(_ place: Int, _ writer: inout FetchResponseWriter, _ output: inout ByteWriter) {
        guard place < reads.count else { return }
        if !FetchResponseBuilder.isSameTopic(reads, place, place - 1) {
            let key = reads[place].interest.target.key
            let others = reads[(place + 1)...].prefix { $0.interest.target.key.isSameTopic(as: key) }
            var name = key.name.text
            name.withUTF8 { name in
                writer.beginTopic(
                    name: UnsafeRawBufferPointer(name), topicId: key.topicID, partitionCount: 1 + others.count,
                    into: &output)
            }
        }
        writer.beginPartition(
            reads[place].fetched.header, recordsLength: reads[place].fetched.byteCount, into: &output)
    }

    /// Writes the part behind a partition's records.
    private func end(_ place: Int, _ writer: inout FetchResponseWriter, _ output: inout ByteWriter) {
        writer.endPartition(reads[place].fetched.header, into: &output)
        if !FetchResponseBuilder.isSameTopic(reads, place, place + 1) { writer.endTopic(into: &output) }
    }

    /// - Returns: the number of bytes that go directly from a file to the socket.
    private func write(_ records: FetchedRecords?, to connection: Connection) throws -> Int {
        switch records {
        case nil: return 0
        case .file(let read): return try write(read, to: connection)
        case .memory(let read):
            connection.withOutput { output in
                for slice in read.slices { output.write(slice) }
            }
            return 0
        }
    }

    private func write(_ records: LogRead, to connection: Connection) throws -> Int {
        let file = records.segment.file
        if records.count >= HostedPartition.fileThreshold, let descriptor = file.descriptor {
            connection.sendFile(file, descriptor: descriptor, position: records.position, count: records.count)
            return records.count
        }
        try connection.withOutput { output throws in
            try output.append(atMost: records.count) { destination throws in
                let count = try file.read(into: destination, at: records.position)
                guard count == destination.count else { throw FileError("read", file.path, code: 5) }
                return count
            }
        }
        return 0
    }
}
