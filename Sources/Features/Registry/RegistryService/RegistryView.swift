import MartletRegistryProtocol
import MartletSchemaRegistry

/// The registry of one moment, as one user may read it. Any thread may use it.
package struct RegistryView: Sendable {
    let image: RegistryImage
    let parser: SchemaParser
    let rights: CallerRights?
    /// False if the registry cannot be read. It looks empty then.
    package let isAvailable: Bool

    package var isEmpty: Bool { image.schemaCount == 0 }

    /// Serves a GET of the REST API. It may parse schemas, so no shard calls it.
    package func get(_ path: [String], _ query: [String: String]) -> RegistryResponse {
        do throws(RegistryError) {
            var operation = try RegistryOperation(
                RegistryRequest(method: "GET", segments: path, query: query.map { ($0, $1) }, body: []))
            operation.rights = rights
            return operation.decide(over: image, parser).response
        } catch {
            return RegistryResponse(error)
        }
    }
}
