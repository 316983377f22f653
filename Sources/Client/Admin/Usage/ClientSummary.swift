import KafkaMessages
import TextFormats

/// An open connection of a client.
package struct ClientSummary {
    package let broker: Int32
    package let connection: DescribeUsageResponse.ConnectedClient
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
            "reads": .strings(client.reads),
        ])
    }
}

extension [ClientSummary] {
    package var busiestFirst: [ClientSummary] {
        func rank(_ client: DescribeUsageResponse.ConnectedClient) -> (Double, String, Int64) {
            (-client.rates.bytesIn - client.rates.bytesOut, client.clientId, client.connectedMs)
        }
        return sorted { rank($0.connection) < rank($1.connection) }
    }
}
