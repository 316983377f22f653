import MartletRegistryProtocol
import MartletSchemaRegistry

/// The registry of one moment, as one user may read it. Any thread may use it.
package struct RegistryView: Sendable {
    let image: RegistryImage
    let parser: SchemaParser
    let permissions: CallerPermissions?
    /// False if the registry cannot be read. It looks empty then.
    package let isAvailable: Bool
    /// Whether it has all that was committed before the view was requested.
    package let isCurrent: Bool

    package var isEmpty: Bool { image.schemaCount == 0 }

    /// Whether a subject, or with nil the registry, has a compatibility level of its own. No permission is checked.
    package func setsCompatibility(of subject: String?) -> Bool {
        image.setsCompatibility(of: SubjectName(subject ?? ""))
    }

    /// Serves a request of the REST API that changes nothing. It may parse schemas, so no shard calls it.
    package func serve(_ request: RegistryRequest) -> RegistryResponse {
        do throws(RegistryError) {
            var operation = try RegistryOperation(request)
            guard operation.kind != .write else { throw RegistryError(.methodNotAllowed, "A view changes nothing.") }
            guard operation.kind != .check || isCurrent else {
                throw RegistryError(.unknownLeader, "The leader of the topic _schemas does not respond.")
            }
            operation.permissions = permissions
            return operation.decide(over: image, parser).response
        } catch {
            return RegistryResponse(error)
        }
    }
}
