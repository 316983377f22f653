import HTTPServer
import Metadata

/// One operation of `openapi.json`.
struct Endpoint: Sendable {
    /// Decides on the thread, the limits, and what shard 0 does first.
    enum Kind {
        case login
        case administration
        case schemas
        case produce
        case read
        case stream
        case take
        case acknowledge

        var usesSchemas: Bool { ![.login, .administration, .acknowledge].contains(self) }

        /// The right to the topic of the path that is checked before anything else is done.
        var right: AclOperation? {
            switch self {
            case .produce: .write
            case .read, .stream, .take, .acknowledge: .read
            case .login, .administration, .schemas: nil
            }
        }
    }

    static var all: [Endpoint] {
        [
            SessionEndpoints.all, ClusterEndpoints.all, TopicEndpoints.all, RecordEndpoints.all, GroupEndpoints.all,
            QueueEndpoints.all,
            SchemaEndpoints.all, AccessEndpoints.all,
        ].flatMap(\.self)
    }

    let method: HTTPMethod
    /// Below `/api/v1`.
    let path: String
    let kind: Kind
    let parameters: [String]
    /// Has to lead to one response, unless it throws.
    let handle: @Sendable (APICall, Parameters) throws -> Void

    init(
        _ method: HTTPMethod, _ path: String, _ kind: Kind = .administration, takes parameters: [String] = [],
        _ handle: @escaping @Sendable (APICall, Parameters) throws -> Void
    ) {
        (self.method, self.path, self.kind, self.parameters, self.handle) = (method, path, kind, parameters, handle)
    }
}
