import MartletAdminCore
import MartletBytes
import MartletClocks
import MartletHTTPServer
import MartletKafkaClientCore
import MartletMetadata
import MartletTextFormats
import MartletTopicRecords

/// Analyzes a topic in steps. The cursor has all that was counted, so any broker can take the next step.
enum AnalysisEndpoint {
    /// A cursor has to fit into the body of a request.
    private static let maximumPartitions = 4_096
    private static let cursorLifetime = Interval.seconds(3_600)

    static var endpoint: Endpoint {
        Endpoint(
            .post, path: "/topics/{topic}/analysis", kind: .read,
            parameters: ["partition", "sample", "all", "keyFormat", "cursor"],
            handler: analyze)
    }

    private static func analyze(_ call: APICall, parameters: Parameters) throws {
        let partitions = try parameters.partitions(of: call[path: "topic"])
        let sampleSize = try sampleSize(from: parameters)
        let keyFormat = try parameters.binaryFormats().key
        let paging = try Paging(call, parameters: parameters, purpose: .analysis, lifetime: cursorLifetime)
        if let position = paging.position {
            let analysis = try decode(position, topic: partitions.topic)
            RecordQuery.resume(analysis.rest, call: call) { _ in
                takeStep(of: analysis, keyFormat: keyFormat, paging: paging, call: call)
            }
            return
        }
        let begun = call.onSuccess { (analysis: TopicAnalysis) in
            guard analysis.partitions.count + analysis.rest.unavailable.count <= maximumPartitions else {
                let advice = "choose at most \(maximumPartitions) partitions, or use 'martlet topic analyze'"
                throw Problem(.badRequest, detail: advice)
            }
            takeStep(of: analysis, keyFormat: keyFormat, paging: paging, call: call)
        }
        TopicAnalysis.begin(partitions, sampleSize: sampleSize, client: call.client, completion: begun)
    }

    /// Returns nil if all records are to be read.
    private static func sampleSize(from parameters: Parameters) throws -> Int64? {
        let given = try parameters.integer("sample", in: 1...Int64.max)
        guard try parameters.flag("all") else { return given ?? TopicAnalysis.defaultSampleSize }
        guard given == nil else { throw Problem(.badRequest, detail: "give either 'sample' or 'all'") }
        return nil
    }

    private static func takeStep(of analysis: TopicAnalysis, keyFormat: BinaryFormat?, paging: Paging, call: APICall) {
        let respond = call.responding { (next: TopicAnalysis) in
            let cursor: JSON = next.isFinished ? .null : paging.cursor(at: encode(next, call: call))
            return next.json(keyFormat: keyFormat).merging(JSON(members: ["cursor": cursor]))
        }
        analysis.step(client: call.client, completion: respond)
    }

    /// Returns the size of the rest's bytes, those bytes, and the figures.
    private static func encode(_ analysis: TopicAnalysis, call: APICall) -> [UInt8] {
        let rest = analysis.rest.encoded(at: call.caller.image.formatLevel)
        var writer = ByteWriter()
        writer.write(Int32(rest.count))
        writer.write(rest)
        analysis.write(to: &writer)
        return writer.bytes
    }

    private static func decode(_ position: [UInt8], topic: String) throws -> TopicAnalysis {
        let analysis = try? position.withUnsafeBytes { bytes -> TopicAnalysis? in
            var content = ByteCursor(bytes)
            let restSize = try content.int32()
            let restBytes = try content.take(Int(restSize))
            guard let rest = RecordSelection.decode(Array(restBytes), topic: topic) else { return nil }
            return try TopicAnalysis(from: &content, rest: rest)
        }
        guard let analysis else { throw Problem.invalidCursor }
        return analysis
    }
}
