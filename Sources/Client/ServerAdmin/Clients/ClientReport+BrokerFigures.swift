import MartletAdminCore
import MartletKafkaMessages
import MartletKafkaProtocol

/// What the brokers see of the clients' connections.
extension ClientReport {
    package var software: [String] { Set(connections.compactMap(\.connection.software)).sorted() }

    var library: ClientLibrary { ClientLibrary(software: software.first) }

    /// The newest error of each connection that has got one lately.
    var lastErrors: [ErrorCode] {
        let codes = Set(connections.map(\.connection.lastError)).sorted().map(ErrorCode.init(rawValue:))
        return codes.filter { $0 != .none }
    }

    var throttled: FigureRow {
        FigureRow(name: "throttled", title: "Throttled", value: sum { Double($0.throttledMs) }, unit: .milliseconds)
    }

    /// The sums over all connections. The counts cover about the last minute.
    package var brokerFigures: [FigureRow] {
        guard !connections.isEmpty else { return [] }
        let errorNames = lastErrors.prefix(3).map(\.description).joined(separator: ", ")
        let others = [
            FigureRow(name: "bytesIn", title: "In", value: sum(of: \.rates.bytesIn), unit: .bytesPerSecond),
            FigureRow(name: "bytesOut", title: "Out", value: sum(of: \.rates.bytesOut), unit: .bytesPerSecond),
            FigureRow(
                name: "errors", title: "Errors", value: sum { Double($0.errors) }, unit: .count,
                note: errorNames.isEmpty ? nil : "last: \(errorNames)"),
            throttled,
            FigureRow(name: "connections", title: "Connections", value: Double(connections.count), unit: .count),
        ]
        return (BatchSizes(connections.map(\.connection))?.figures ?? []) + others
    }

    private func sum(of part: (DescribeUsageResponse.ConnectedClient) -> Double) -> Double {
        connections.reduce(0) { $0 + part($1.connection) }
    }
}

extension BatchSizes {
    var recordsFigure: FigureRow {
        FigureRow(name: "recordsPerBatch", title: "Records per batch", value: recordsPerBatch, unit: .count)
    }

    var sizeFigure: FigureRow {
        FigureRow(name: "bytesPerBatch", title: "Batch size", value: bytesPerBatch, unit: .bytes)
    }

    var rateFigure: FigureRow {
        FigureRow(name: "batchesPerSecond", title: "Batches per second", value: batchesPerSecond, unit: .count)
    }

    fileprivate var figures: [FigureRow] { [recordsFigure, sizeFigure, rateFigure] }
}
