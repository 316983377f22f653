import MartletAdminCore
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletPlainText
import MartletRuntime
import MartletScrubbing
import MartletTextFormats

/// What one broker says of its scrubber and its repairs.
package struct ScrubberStatus: Sendable {
    package let broker: Int32
    package var response: ManageScrubberResponse
}

/// Asks the scrubbers of Martlet's brokers. With other brokers the calls fail with `unsupportedVersion`.
package struct ScrubberAdmin {
    private static let timeout = Interval.seconds(10)

    private let client: Client

    package init(client: Client) { self.client = client }

    /// Describes the scrubbers of all running brokers. It fails only if none responds.
    package func describe(completion: @escaping AdminCompletion<PartialList<ScrubberStatus>>) {
        let found = orFail(completion) { (cluster: ClusterMetadata) in
            send(ManageScrubberRequest(), to: cluster.brokers.keys.sorted()) { results in
                let list = PartialList(results)
                if list.items.isEmpty, let problem = list.problems.first { return completion(.failure(problem)) }
                completion(.success(list))
            }
        }
        client.describeCluster(topics: [], completion: found)
    }

    /// Sends the request once to each broker. The results are in the same order.
    func send(
        _ request: ManageScrubberRequest, to brokers: [Int32],
        completion: @escaping ([Result<ScrubberStatus, ClientError>]) -> Void
    ) {
        let collector = ResultCollector(count: brokers.count, completion: completion)
        for (index, broker) in brokers.enumerated() {
            client.attempt(request, to: .node(broker), timeout: Self.timeout) { result in
                let status = result.flatMap { response -> Result<ScrubberStatus, ClientError> in
                    if response.errorCode == .none {
                        return .success(ScrubberStatus(broker: broker, response: response))
                    }
                    return .failure(
                        ClientError(response.errorCode, response.errorMessage, doing: "asking the scrubber"))
                }
                collector.put(status, at: index)
            }
        }
    }
}

extension ScrubberStatus: JSONRepresentable {
    package var json: JSON {
        JSON(members: [
            "broker": .integer(broker), "enabled": .bool(response.isEnabled),
            "passAgeMs": response.hasWholePass ? .integer(response.passAgeMs) : .null,
            "running": .bool(response.isRunning), "checkedReplicas": .integer(response.checkedReplicas),
            "totalReplicas": .integer(response.totalReplicas), "readBytes": .integer(response.readBytes),
            "badFiles": .integer(response.badFiles), "repairedRanges": .integer(response.repairedRanges),
            "repairedOffsets": .integer(response.repairedOffsets), "repairedBytes": .integer(response.repairedBytes),
            "findings": .array(response.findings.map(\.json)),
        ])
    }
}

extension ReplicaFinding {
    var kindName: String { Kind(rawValue: kind).map { "\($0)" } ?? "unknown" }

    /// For example `orders-3 at offsets 10 to 19`.
    var text: String {
        guard !topic.isEmpty else { return "a topic that this user may not describe" }
        guard startOffset < endOffset else { return "\(topic)-\(partition) (\(detail))".onOneLine }
        let last = endOffset - 1
        let offsets = last == startOffset ? "offset \(last)" : "offsets \(startOffset) to \(last)"
        return "\(topic)-\(partition) at \(offsets)".onOneLine
    }

    fileprivate var json: JSON {
        let hasOffsets = startOffset < endOffset
        return JSON(members: [
            "kind": .string(kindName), "topic": topic.isEmpty ? nil : .string(topic),
            "partition": topic.isEmpty ? nil : .integer(partition),
            "startOffset": hasOffsets ? .integer(startOffset) : nil,
            "endOffset": hasOffsets ? .integer(endOffset) : nil,
            "detail": detail.isEmpty ? nil : .string(detail),
        ])
    }
}
