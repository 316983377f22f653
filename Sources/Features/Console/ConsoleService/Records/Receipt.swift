import MartletBytes
import MartletClocks

/// Names one delivery of a job. It is signed, so that only who has taken the job can acknowledge it, at any broker.
///
/// It grants no permission: the acknowledgement is sent as the user who presents it. The signed content is the topic
/// id, the partition, the offset, and then the member's id and the group's name with a space between them.
struct Receipt {
    /// The member of a share group that has acquired the job.
    struct Holder: Hashable {
        let group: String
        let member: String
        let partition: TopicIDPartition
    }

    private static let lifetime = Interval.seconds(24 * 3_600)

    let holder: Holder
    let offset: Int64

    func token(for call: APICall) -> String {
        var writer = ByteWriter()
        writer.write(holder.partition.topicID)
        writer.write(holder.partition.partition)
        writer.write(offset)
        writer.write(Array("\(holder.member) \(holder.group)".utf8))
        return call.caller.signer.sign(writer.bytes, for: .receipt, until: call.wallTime + Self.lifetime)
    }

    /// Returns the receipt in a token, or nil if the token is not valid.
    static func verify(_ token: String, for call: APICall) -> Receipt? {
        guard let signed = call.caller.signer.verify(token, for: .receipt, now: call.wallTime) else { return nil }
        return try? signed.content.withUnsafeBytes(decode)
    }

    private static func decode(_ bytes: UnsafeRawBufferPointer) throws -> Receipt {
        var cursor = ByteCursor(bytes)
        let partition = try TopicIDPartition(topicID: cursor.uuid(), partition: cursor.int32())
        let offset = try cursor.int64()
        // The group's name may contain further spaces.
        let encodedNames = bytes.suffix(cursor.remaining).split(separator: UInt8(ascii: " "), maxSplits: 1)
        let names = encodedNames.map { String(decoding: $0, as: UTF8.self) }
        let holder = Holder(group: names.last ?? "", member: names.first ?? "", partition: partition)
        return Receipt(holder: holder, offset: offset)
    }
}
