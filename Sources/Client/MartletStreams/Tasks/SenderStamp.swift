import MartletClient

/// What a task adds to a record for a repartition topic, so that the receiver can put it in its place.
///
/// It depends only on the sender's input. So it is the same whenever, and on whichever instance, the record is sent.
struct SenderStamp {
    static let headerName = "__streams.stamp"

    /// The highest event time that the sending task has written to this topic. It never falls.
    let senderTime: Int64
    /// The sending task's.
    let partition: Int64
    /// The record's timestamp differs from it only if it is in the future, since a broker would refuse that.
    let eventTime: Int64
    /// As `StreamTask.emissionTime`.
    let emissionTime: Int64

    var bytes: [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(32)
        for number in [senderTime, partition, eventTime, emissionTime] { bytes.append(integer: number) }
        return bytes
    }
}

extension SenderStamp {
    init(from reader: inout StoreReader) throws(StreamsError) {
        senderTime = try reader.integer()
        partition = try reader.integer()
        eventTime = try reader.integer()
        emissionTime = try reader.integer()
    }

    /// Removes the stamp from a record's headers. It is nil if there is none.
    ///
    /// - Throws: `serialization` if a foreign producer has written the header.
    init?(takingFrom headers: inout [Header]) throws(KafkaError) {
        guard let index = headers.lastIndex(where: { $0.key == Self.headerName }) else { return nil }
        var reader = StoreReader(headers.remove(at: index).value ?? [])
        guard let stamp = try? SenderStamp(from: &reader),
            max(stamp.senderTime, stamp.eventTime, stamp.emissionTime) < TopologyPlan.validTimestamps.upperBound
        else { throw KafkaError(.serialization, "its header \(Self.headerName) is malformed") }
        self = stamp
    }
}
