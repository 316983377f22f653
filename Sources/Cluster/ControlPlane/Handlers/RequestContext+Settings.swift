import MartletAuthorization
import MartletBrokerCore
import MartletController
import MartletKafkaMessages
import MartletMetadata

/// The row for one resource in a request that changes settings, or in its response.
protocol SettingsRow: Sendable {
    var resourceType: Int8 { get set }
    var resourceName: String { get set }
}

extension AlterConfigsRequest.AlterConfigsResource: SettingsRow {}
extension AlterConfigsResponse.AlterConfigsResourceResponse: SettingsRow {}
extension IncrementalAlterConfigsRequest.AlterConfigsResource: SettingsRow {}
extension IncrementalAlterConfigsResponse.AlterConfigsResourceResponse: SettingsRow {}

extension SettingsRow where Self: Outcome {
    init(_ error: ControllerError?, for row: some SettingsRow) {
        self.init(error) {
            $0.resourceType = row.resourceType
            $0.resourceName = row.resourceName
        }
    }
}

extension RequestContext {
    /// Removes the rows that the client may not change or that would break TLS, and returns their responses; nil if the
    /// request is postponed.
    ///
    /// - Parameter records: what the controller would store for these rows.
    func screen<Row: SettingsRow, RowResponse: SettingsRow & Outcome>(
        _ rows: inout [Row], records: @escaping @Sendable (Controller, [Row]) -> [MetadataRecord]
    ) -> [RowResponse]? {
        let denied = rows.removeRefused { row in
            denial(of: .alterConfigs, on: Resource(configured: row.resourceType, row.resourceName)).map {
                RowResponse($0, for: row)
            }
        }
        let trial = TLSTrial.outcome(for: self, types: rows.map(\.resourceType)) { [rows] in records($0, rows) }
        guard let trial else { return nil }
        return denied
            + rows.removeRefused { row in
                trial.refusal(of: row.resourceType, row.resourceName).map { RowResponse($0, for: row) }
            }
    }
}
