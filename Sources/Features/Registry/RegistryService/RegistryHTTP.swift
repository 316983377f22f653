import MartletBrokerCore
import MartletConfiguration
import MartletHTTPServer
import MartletRegistryProtocol
import MartletRuntime
import MartletSchemaRegistry

/// The interface between the HTTP server's threads and the registry. They serve lookups themselves, from the newest
/// image, and send every other request to shard 0. If logins matter they get no image, and send all requests.
final class RegistryHTTP: Sendable {
    typealias Serve =
        @Sendable (RegistryOperation, RegistryCaller, _ completion: @escaping @Sendable (RegistryResponse) -> Void) ->
        Void

    /// A schema of 1 MiB fits with all its escapes.
    private static let maximumBodyBytes = 4 << 20

    let policy: HTTPLoginPolicy
    private let parser: SchemaParser
    private let image = PublishedValue<RegistryImage>()
    private let serve = PublishedValue<Serve>()

    init(_ parser: SchemaParser, policy: HTTPLoginPolicy) {
        self.parser = parser
        self.policy = policy
    }

    func publish(_ newest: RegistryImage?) { image.set(newest) }

    /// The broker has started.
    func open(_ serve: @escaping Serve) { self.serve.set(serve) }

    func start(on listeners: [HTTPListener], _ security: HTTPSecurity, _ limits: HTTPLimits) throws(StartupError)
        -> HTTPServer
    {
        var routes = HTTPRoutes()
        routes.bodyTooLarge = HTTPResponse(
            RegistryResponse(RegistryError(.schemaTooLarge, "The request is too large; a schema may have 1 MiB")))
        for method in [HTTPMethod.get, .post, .put, .delete] {
            routes.add(method, "/{path...}", maximumBodyBytes: Self.maximumBodyBytes) { [self] request, responder in
                guard let peer = request.peer else { return }
                let caller = RegistryCaller(request: request, peer: peer) { responder.reserveUsualMemoryOrRefuse() }
                let accepted = request.headers["Accept"]
                let request = RegistryRequest(
                    method: method.rawValue, segments: request.target.segments,
                    query: request.target.query.map { ($0.name, $0.value) }, body: request.body)
                handle(request, of: caller) { responder.respond(HTTPResponse($0, accepted: accepted)) }
            }
        }
        do {
            return try security.serve(routes, on: listeners, limits: limits, saying: "the schema registry is served")
        } catch {
            throw StartupError(.environment, "\(error) (martlet.registry.listeners says where schemas are served)")
        }
    }

    private func handle(
        _ request: RegistryRequest, of caller: RegistryCaller,
        completion: @escaping @Sendable (RegistryResponse) -> Void
    ) {
        do throws(HTTPRefusal) {
            try policy.checkBeforeLogin(caller.request)
        } catch {
            return completion(RegistryResponse(RegistryError(refusing: error)))
        }
        do throws(RegistryError) {
            let operation = try RegistryOperation(request)
            if operation.kind == .lookup, let image = image.current {
                let isReserved = caller.reserveMemoryOrRefuse()
                guard isReserved else { return }
                let decision = operation.decide(over: image, parser)
                if decision.isFinal { return completion(decision.response) }
            }
            guard let serve = serve.current else {
                throw RegistryError(.storeFailed, "The broker is starting.")
            }
            serve(operation, caller, completion)
        } catch {
            completion(RegistryResponse(error))
        }
    }
}

extension HTTPResponse {
    private static let mediaTypes = [
        "application/vnd.schemaregistry.v1+json", "application/vnd.schemaregistry+json", "application/json",
    ]

    fileprivate init(_ response: RegistryResponse, accepted: String? = nil) {
        self.init(
            HTTPStatus(rawValue: response.status),
            contentType: Self.mediaTypes.first { $0 == accepted } ?? Self.mediaTypes[0],
            .bytes(response.body))
        if status == .unauthorized { headers.add("WWW-Authenticate", "Basic realm=\"Martlet\"") }
    }
}
