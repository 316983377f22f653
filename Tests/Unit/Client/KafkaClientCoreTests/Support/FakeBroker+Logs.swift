import MartletBytes
import MartletKafkaProtocol
import MartletRecords
import MartletRuntime
import MartletScriptedLinks

extension FakeBroker {
    func produce(_ request: ProduceRequestReader, _ code: ErrorCode, into writer: inout ByteWriter) throws -> Reply {
        var request = request
        var response = ProduceResponseWriter(version: request.version, topicCount: request.topicCount, into: &writer)
        while let topic = try request.nextTopic() {
            let name = topicName(topic.name, topic.topicId)
            response.beginTopic(
                name: topic.name, topicId: topic.topicId, partitionCount: topic.partitionCount, into: &writer)
            while let partition = try request.nextPartition() {
                let key = TopicPartition(topic: name, partition: partition.index)
                var result = ProduceResponsePartition(index: partition.index, errorCode: code)
                if code == .none, let records = partition.records.map({ [UInt8]($0) }),
                    let refusal = refusal(key, FakeBroker.values(of: records))
                {
                    result.errorCode = refusal
                } else if code == .none, let records = partition.records {
                    (result.errorCode, result.baseOffset) = append([UInt8](records), to: key)
                }
                try response.partition(result, into: &writer)
            }
            response.endTopic(into: &writer)
        }
        try response.end(into: &writer)
        return request.acks == 0 ? .none : .now
    }

    /// Appends a batch as a leader does, with the checks of an idempotent producer.
    @discardableResult
    func append(_ batch: [UInt8], to partition: TopicPartition) -> (ErrorCode, Int64) {
        guard var log = logs[partition] else { return (.unknownTopicOrPartition, -1) }
        guard let header = batch.withUnsafeBytes({ try? RecordBatchHeader($0) }) else { return (.corruptMessage, -1) }
        if header.hasProducerId, !header.attributes.isControl, header.baseSequence >= 0 {
            var history = log.producers[header.producerId]
            if let known = history, header.producerEpoch < known.epoch { return (.invalidProducerEpoch, -1) }
            if history == nil || header.producerEpoch > history?.epoch ?? 0 {
                guard header.baseSequence == 0 || history == nil else { return (.outOfOrderSequenceNumber, -1) }
                history = ProducerHistory(epoch: header.producerEpoch, recent: [])
            }
            let recent = history?.recent ?? []
            if let same = recent.first(where: { $0.first == header.baseSequence && $0.last == header.lastSequence }) {
                return (.none, same.offset)
            }
            if let last = recent.last, header.baseSequence != RecordBatchHeader.sequence(last.last, after: 1) {
                return (.outOfOrderSequenceNumber, -1)
            }
            history?.recent = (recent + [(header.baseSequence, header.lastSequence, log.endOffset)]).suffix(5)
            log.producers[header.producerId] = history
        }
        let offset = log.endOffset
        var stored = batch
        stored.withUnsafeMutableBytes { bytes in
            try? MutableRecordBatchView(bytes).assign(
                baseOffset: offset, partitionLeaderEpoch: leaders[partition]?.epoch ?? 0)
        }
        log.batches.append(stored)
        log.endOffset = offset + Int64(header.lastOffsetDelta) + 1
        logs[partition] = log
        return (.none, offset)
    }

    /// Appends each letter as a record in a batch of its own. Its timestamp is its code.
    func append(letters: String, to partition: TopicPartition) {
        for letter in letters.utf8 {
            var builder = BatchBuilder(BatchBuilder.Options())
            _ = builder.append(timestamp: Int64(letter), key: nil, value: [letter])
            append(builder.finish().all.bytes, to: partition)
        }
    }

    /// Drops all connections, and leads a partition of letters with only the first `count` of them.
    func restart(_ partition: TopicPartition, inEpoch epoch: Int32, keeping count: Int) {
        for link in links { link.drop("restart") }
        leaders[partition] = (node: 1, epoch: epoch)
        logs[partition]?.batches.removeSubrange(count...)
        logs[partition]?.endOffset = Int64(count)
    }

    /// The values of all records, in order.
    func values(_ partition: TopicPartition) -> [String] {
        (logs[partition]?.batches ?? []).flatMap(FakeBroker.values)
    }

    private static func values(of batch: [UInt8]) -> [String] {
        batch.withUnsafeBytes { bytes in
            let scratch = CodecScratch()
            guard let view = try? RecordBatchView(bytes), let codec = view.header.attributes.compression,
                let records = try? scratch.decompress(view.storedRecords, codec, limit: 1 << 30)
            else { return ["damaged"] }
            var iterator = RecordIterator(records, count: view.header.recordCount)
            var values: [String] = []
            while let record = try? iterator.next() {
                values.append(record.value.map { String(decoding: $0, as: UTF8.self) } ?? "null")
            }
            return values
        }
    }

    func fetch(_ request: FetchRequestView, _ code: ErrorCode, into writer: inout ByteWriter) throws -> Reply {
        var isEmpty = code == .none
        var response = FetchResponseWriter(version: request.version, topicCount: request.topics.count, into: &writer)
        for topic in request.topics {
            let name = topicName(topic.name, topic.topicId)
            response.beginTopic(
                name: topic.name, topicId: topic.topicId, partitionCount: topic.partitions.count, into: &writer)
            for asked in topic.partitions {
                let log = logs[TopicPartition(topic: name, partition: asked.index)]
                var result = FetchResponsePartition(index: asked.index, errorCode: code)
                result.highWatermark = log?.endOffset ?? -1
                result.lastStableOffset = log?.endOffset ?? -1
                if request.parameters.isolationLevel == 1 { result.abortedTransactions = log?.aborted ?? [] }
                var records: [UInt8] = []
                if let log, code == .none {
                    let epoch = leaders[TopicPartition(topic: name, partition: asked.index)]?.epoch ?? 0
                    if asked.currentLeaderEpoch >= 0, asked.currentLeaderEpoch != epoch {
                        result.errorCode = asked.currentLeaderEpoch < epoch ? .fencedLeaderEpoch : .unknownLeaderEpoch
                    } else if asked.lastFetchedEpoch > epoch {
                        result.errorCode = .offsetOutOfRange
                    } else if let diverging = divergence(of: asked, from: log, leaderEpoch: epoch) {
                        result.divergingEpoch = diverging
                    } else if asked.fetchOffset < log.startOffset || asked.fetchOffset > log.endOffset {
                        result.errorCode = .offsetOutOfRange
                    } else {
                        records = batches(of: log, from: asked.fetchOffset, limit: Int(asked.partitionMaxBytes))
                    }
                }
                if log == nil, code == .none { result.errorCode = .unknownTopicId }
                if !records.isEmpty || result.errorCode != .none { isEmpty = false }
                records.withUnsafeBytes { response.partition(result, records: $0, into: &writer) }
            }
            response.endTopic(into: &writer)
        }
        try response.end(into: &writer)
        // A broker holds back a response that has nothing to say.
        return isEmpty ? .later(.milliseconds(Int64(request.parameters.maxWaitMs))) : .now
    }

    private func divergence(of asked: FetchPartition, from log: Log, leaderEpoch: Int32) -> FetchResponsePartition
        .EpochEndOffset?
    {
        let wanted = asked.lastFetchedEpoch
        guard wanted >= 0 else { return nil }
        let end = end(ofEpoch: wanted, in: log, leaderEpoch: leaderEpoch)
        return end.epoch < wanted || end.endOffset < asked.fetchOffset ? end : nil
    }

    /// The latest epoch that is not after `wanted`, and where it ends.
    func end(ofEpoch wanted: Int32, in log: Log, leaderEpoch: Int32) -> FetchResponsePartition.EpochEndOffset {
        let stored = headers(log).last { $0.partitionLeaderEpoch <= wanted }?.partitionLeaderEpoch
        let epoch = wanted == leaderEpoch ? wanted : stored ?? wanted
        let end = headers(log).first { $0.partitionLeaderEpoch > wanted }?.baseOffset ?? log.endOffset
        return .init(epoch: epoch, endOffset: end)
    }

    /// Whole batches from the one with `offset` on: at least one, and no more than fit.
    private func batches(of log: Log, from offset: Int64, limit: Int) -> [UInt8] {
        var bytes: [UInt8] = []
        for batch in log.batches {
            guard let header = batch.withUnsafeBytes({ try? RecordBatchHeader($0) }), header.lastOffset >= offset else {
                continue
            }
            if !bytes.isEmpty, bytes.count + batch.count > limit { break }
            bytes += batch
        }
        return bytes
    }
}
