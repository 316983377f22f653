import MartletHTTPServer
import MartletMetadata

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
        /// Takes jobs from a share group.
        case take
        case acknowledge

        /// Whether requests read schemas, or encode or decode records by them. Such work is refused over the request
        /// quota.
        var usesSchemas: Bool {
            switch self {
            case .schemas, .produce, .read, .stream, .take: true
            case .login, .administration, .acknowledge: false
            }
        }

        var maximumBodyBytes: Int {
            switch self {
            case .produce: 4 << 20
            // The HTTP thread parses this body for anybody.
            case .login: 64 << 10
            case .administration, .schemas, .read, .stream, .take, .acknowledge: 512 << 10
            }
        }

        /// How many requests of this kind run at a time, if the HTTP server has enough connections.
        var maximumConcurrentRequests: Int {
            switch self {
            case .take: 128
            case .stream: 64
            case .produce, .acknowledge: 32
            case .login, .administration, .schemas, .read: 8
            }
        }

        /// The permission on the topic of the path that is checked before the request reaches a worker.
        var topicPermission: AclOperation? {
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
            QueueEndpoints.all, QueueAdminEndpoints.all, SchemaEndpoints.all, SchemaChangeEndpoints.all,
            AccessEndpoints.all, ClientEndpoints.all,
        ].flatMap(\.self)
    }

    let method: HTTPMethod
    /// The path below `/api/v1`, with `{name}` for each variable part.
    let path: String
    let kind: Kind
    /// The names that the query or the body may have.
    let parameters: [String]
    /// Serves a request on its worker. It has to lead to one response, unless it throws.
    let handler: @Sendable (APICall, Parameters) throws -> Void

    init(
        _ method: HTTPMethod, path: String, kind: Kind = .administration, parameters: [String] = [],
        handler: @escaping @Sendable (APICall, Parameters) throws -> Void
    ) {
        self.method = method
        self.path = path
        self.kind = kind
        self.parameters = parameters
        self.handler = handler
    }
}
