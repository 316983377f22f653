import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletController
import MartletKafkaMessages
import MartletMetadata

/// The row for one resource in a request that changes settings, or in its response.
protocol SettingsRow: Sendable {
    var resourceType: Int8 { get set }
    var resourceName: String { get set }
}

/// The row for one resource in a request.
protocol SettingsChangeRow: SettingsRow {
    /// The settings that the row can change, if the resource has these stored.
    func changedNames(stored: [String]) -> [String]
}

extension AlterConfigsRequest.AlterConfigsResource: SettingsChangeRow {
    /// It removes what it leaves out.
    func changedNames(stored: [String]) -> [String] { configs.map(\.name) + stored }
}

extension IncrementalAlterConfigsRequest.AlterConfigsResource: SettingsChangeRow {
    func changedNames(stored _: [String]) -> [String] { configs.map(\.name) }
}

extension AlterConfigsResponse.AlterConfigsResourceResponse: SettingsRow {}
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
    func screen<Row: SettingsChangeRow, RowResponse: SettingsRow & Outcome>(
        _ rows: inout [Row], records: @escaping @Sendable (Controller, [Row]) -> [MetadataRecord]
    ) -> [RowResponse]? {
        let denied = rows.removeRefused { row in denial(ofChanging: row).map { RowResponse($0, for: row) } }
        let trial = TLSTrial.outcome(for: self, types: rows.map(\.resourceType)) { [rows] in records($0, rows) }
        guard let trial else { return nil }
        return denied
            + rows.removeRefused { row in
                trial.refusal(of: row.resourceType, row.resourceName).map { RowResponse($0, for: row) }
            }
    }

    /// Whoever chooses whom a broker trusts can gain every permission. So that needs ALTER, as a change of users and ACLs does.
    private func denial(ofChanging row: some SettingsChangeRow) -> ControllerError? {
        let resource = Resource(configured: row.resourceType, row.resourceName)
        if let denial = denial(of: .alterConfigs, on: resource) { return denial }
        guard row.resourceType == ConfigurationResource.Kind.broker.rawValue else { return nil }
        let broker = Int32(row.resourceName).map { ConfigurationResource.broker(NodeID($0)) }
        let stored = Array(image.configuration(of: broker ?? .allBrokers).keys)
        guard row.changedNames(stored: stored).contains(where: BrokerKeys.decidesTrust) else { return nil }
        return denial(of: .alter, on: .cluster)
    }
}
