import MartletBytes
import MartletRegistryProtocol
import MartletTextFormats

/// A request with the route that serves it. The list of all routes is here.
public struct RegistryOperation: Sendable {
    public enum Kind: Sendable {
        /// Is cheap enough for any thread, and its decision may be final over any image.
        case lookup
        /// Needs an image with everything that was committed before the request came.
        case read
        /// The same, and its success over an older image would mislead: a build would pass that breaks a reader.
        case check
        /// May change the registry.
        case write
    }

    private struct Route: Sendable {
        typealias Handler = @Sendable (RegistryCall) throws -> RegistryDecision

        let method: String
        let pattern: [String]
        let kind: Kind
        let permission: RoutePermission
        let handle: Handler

        init(_ method: String, _ path: String, _ kind: Kind, _ permission: RoutePermission, _ handle: @escaping Handler)
        {
            self.method = method
            pattern = path.split(separator: "/").map(String.init)
            self.kind = kind
            self.permission = permission
            self.handle = handle
        }

        func matches(_ segments: ArraySlice<String>) -> Bool {
            pattern.count == segments.count && zip(pattern, segments).allSatisfy { $0 == "*" || $0 == $1 }
        }
    }

    private static let routes =
        [
            Route("GET", "/schemas/ids/*", .lookup, .filtered) { try SchemaQueries($0).byID() },
            Route("GET", "/schemas/ids/*/schema", .read, .filtered) { try SchemaQueries($0).textByID() },
            Route("GET", "/schemas/ids/*/subjects", .read, .filtered) { try SchemaQueries($0).subjectsOfID() },
            Route("GET", "/schemas/ids/*/versions", .read, .filtered) { try SchemaQueries($0).versionsOfID() },
            Route("GET", "/schemas/guids/*", .lookup, .filtered) { try SchemaQueries($0).byGUID() },
            Route("GET", "/schemas/guids/*/ids", .read, .filtered) { try SchemaQueries($0).idsOfGUID() },
            Route("GET", "/schemas/types", .read, .filtered) {
                $0.respond(list: SchemaType.allCases) { .string($0.rawValue) }
            },
            Route("GET", "/schemas", .read, .filtered) { SubjectQueries($0).schemas() },
            Route("GET", "/subjects", .read, .filtered) { SubjectQueries($0).subjects() },
            Route("GET", "/subjects/*/metadata", .read, .subject(.read)) {
                try SubjectQueries($0).latestWithMetadata()
            },
            Route("GET", "/subjects/*/versions", .read, .subject(.read)) { try SubjectQueries($0).versions() },
            Route("GET", "/subjects/*/versions/*", .read, .subject(.read)) { try SubjectQueries($0).version() },
            Route("GET", "/subjects/*/versions/*/schema", .read, .subject(.read)) { try SubjectQueries($0).text() },
            Route("GET", "/subjects/*/versions/*/referencedby", .read, .subject(.read)) {
                try SubjectQueries($0).referrers()
            },
            Route("POST", "/subjects/*", .read, .subject(.read)) { try Registrations($0).lookUp() },
            Route("POST", "/subjects/*/versions", .write, .subject(.register)) { try Registrations($0).register() },
            Route("POST", "/compatibility/subjects/*/versions", .check, .subject(.read)) {
                try Registrations($0).check()
            },
            Route("POST", "/compatibility/subjects/*/versions/*", .check, .subject(.read)) {
                try Registrations($0).check()
            },
            Route("DELETE", "/subjects/*", .write, .subject(.delete)) { try Deletions($0).subject() },
            Route("DELETE", "/subjects/*/versions/*", .write, .subject(.delete)) { try Deletions($0).version() },
            Route("GET", "/contexts", .read, .filtered) { SubjectQueries($0).contexts() },
            Route("DELETE", "/contexts/*", .write, .cluster) { try Deletions($0).context() },
            Route("GET", "/", .read, .filtered) { $0.respond(.object([])) },
            Route("POST", "/", .read, .filtered) { $0.respond(.object([])) },
            Route(MirroredSchemaRecords.method, "/", .write, .cluster) { try MirroredSchemaRecords.store($0) },
        ] + settingRoutes("") + settingRoutes("/*")

    private static func settingRoutes(_ subject: String) -> [Route] {
        [
            Route("GET", "/config" + subject, .read, .scope(.read)) { try Settings($0).configuration() },
            Route("PUT", "/config" + subject, .write, .scope(.configure)) { try Settings($0).setConfiguration() },
            Route("DELETE", "/config" + subject, .write, .scope(.configure)) { try Settings($0).deleteConfiguration() },
            Route("GET", "/mode" + subject, .read, .scope(.read)) { try Settings($0).mode() },
            Route("PUT", "/mode" + subject, .write, .scope(.configure)) { try Settings($0).setMode() },
            Route("DELETE", "/mode" + subject, .write, .scope(.configure)) { try Settings($0).deleteMode() },
        ]
    }

    public let request: RegistryRequest
    /// nil if everything is allowed.
    public var permissions: (any RegistryPermissions)?
    private let route: Route
    private let arguments: [String]
    private var context = SubjectName.defaultContext

    /// - Throws: if no route serves the request.
    public init(_ request: RegistryRequest) throws(RegistryError) {
        var segments = request.segments[...]
        if segments.count > 2, segments.first == "contexts" {
            context = SubjectName.context(inPath: request.segments[1])
            segments = segments.dropFirst(2)
        }
        guard let route = Self.routes.first(where: { $0.method == request.method && $0.matches(segments) }) else {
            throw Self.routes.contains { $0.matches(segments) }
                ? RegistryError(.methodNotAllowed, "HTTP 405 Method Not Allowed")
                : RegistryError(.noSuchPath, "HTTP 404 Not Found")
        }
        self.request = request
        self.route = route
        arguments = zip(route.pattern, segments).filter { $0.0 == "*" }.map(\.1)
    }

    public var kind: Kind {
        let needsMore = request.query.contains {
            $0.name == "format" && RegistryCall.formats.contains($0.value)
                || $0.name == "fetchMaxId" && $0.value == "true"
        }
        return route.kind == .lookup && needsMore ? .read : route.kind
    }

    /// Whether doing it twice is the same as doing it once. A second deletion of `latest` would take another version.
    public var isIdempotent: Bool { request.method != "DELETE" }

    /// Decides over an image. Unless the operation is a lookup, this may parse schemas, and wait for that.
    public func decide(over image: RegistryImage, _ parser: SchemaParser) -> RegistryDecision {
        do {
            let call = RegistryCall(
                request: request, arguments: arguments, context: context, image: image, parser: parser,
                permissions: permissions)
            try call.require(route.permission)
            return try route.handle(call)
        } catch {
            guard let error = error as? RegistryError else { preconditionFailure("handlers throw only RegistryError") }
            return RegistryDecision(response: RegistryResponse(error))
        }
    }
}
