import MartletKafkaMessages
import MartletTextFormats

/// An open connection of a client.
package struct ClientSummary {
    /// The client id of the HTTP API.
    package static let consoleID = "martlet-console"

    package let broker: Int32
    package let connection: DescribeUsageResponse.ConnectedClient

    package init(broker: Int32, connection: DescribeUsageResponse.ConnectedClient) {
        self.broker = broker
        self.connection = connection
    }

    /// Whether it says that it is another broker, or the HTTP API without records.
    var isInternal: Bool {
        guard connection.software?.hasPrefix("martlet ") != false else { return false }
        if connection.clientId == Self.consoleID { return connection.writes.isEmpty && connection.reads.isEmpty }
        let words = connection.clientId.split(separator: "-")
        return words.count > 1 && words[0] == "broker" && Int32(words[1]) != nil
    }

    /// nil if it has produced nothing lately.
    package var batchSizes: BatchSizes? { BatchSizes([connection]) }

    package var hasSmallBatches: Bool { batchSizes?.areTooSmall == true }

    func uses(_ topic: String) -> Bool { connection.writes.contains(topic) || connection.reads.contains(topic) }
}

extension ClientSummary: JSONRepresentable {
    package var json: JSON {
        let client = connection
        return JSON(members: [
            "broker": .integer(broker), "clientId": .string(client.clientId), "software": .nullable(client.software),
            "principal": .string(client.principal), "host": .string(client.host), "port": .integer(client.port),
            "listener": .string(client.listener), "connected": .integer(client.connectedMs),
            "requests": .integer(client.requests), "bytesIn": .integer(client.bytesIn),
            "bytesOut": .integer(client.bytesOut), "bytesInPerSecond": .rate(client.rates.bytesIn),
            "bytesOutPerSecond": .rate(client.rates.bytesOut), "writes": .strings(client.writes),
            "reads": .strings(client.reads), "batchesPerSecond": .rate(batchSizes?.batchesPerSecond),
            "recordsPerBatch": .rate(batchSizes?.recordsPerBatch), "bytesPerBatch": .rate(batchSizes?.bytesPerBatch),
            "smallBatches": .bool(hasSmallBatches),
        ])
    }
}

extension [ClientSummary] {
    /// The client ids of which a connection sends small batches, sorted.
    package var idsWithSmallBatches: [String] { Set(filter(\.hasSmallBatches).map(\.connection.clientId)).sorted() }

    package var busiestFirst: [ClientSummary] {
        func rank(_ client: DescribeUsageResponse.ConnectedClient) -> (Double, String, Int64) {
            (-client.rates.bytesIn - client.rates.bytesOut, client.clientId, client.connectedMs)
        }
        return sorted { rank($0.connection) < rank($1.connection) }
    }
}
