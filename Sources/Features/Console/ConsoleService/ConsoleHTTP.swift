import BrokerCore
import CConsoleFiles
import Cryptography
import HTTPServer
import MartletConfiguration
import Runtime
import TextFormats

/// The routes of the console and the API. The HTTP thread serves files itself, and posts other requests to shard 0.
package final class ConsoleHTTP: Sendable {
    private static let types: [Substring?: String] = [
        "html": "text/html; charset=utf-8", "css": "text/css; charset=utf-8", "js": "text/javascript; charset=utf-8",
        "svg": "image/svg+xml", "json": "application/json",
    ]

    let policy: RequestPolicy
    /// How many connections the HTTP server has descriptors for.
    let connectionLimit: Int
    private let manager = PublishedValue<Peers<ConsoleManager>.Sender>()

    /// nil if the console is not served.
    package init?(_ configuration: BrokerConfiguration, _ limits: HTTPLimits) {
        guard configuration.observability.hasConsole, !configuration.observability.httpListeners.isEmpty else {
            return nil
        }
        (policy, connectionLimit) = (RequestPolicy(configuration), limits.connections)
    }

    func open(_ sender: @escaping Peers<ConsoleManager>.Sender) { manager.set(sender) }

    package func add(to routes: inout HTTPRoutes, _ limits: inout HTTPLimits) {
        // For a cursor of `RecordQuery.maximumPartitions`.
        limits.headerBytes = 48 << 10
        routes.refusal = { Problem($0, $1).response }
        routes.bodyTooLarge =
            Problem(.contentTooLarge, "a body may have 4 MiB of records, and 512 KiB otherwise").response
        for endpoint in Endpoint.all {
            let bodyBytes = endpoint.kind == .produce ? 4 << 20 : endpoint.kind == .login ? 64 << 10 : 512 << 10
            routes.add(endpoint.method, "/api/v1" + endpoint.path, maximumBodyBytes: bodyBytes) {
                [self] request, responder in
                do { try post(request, to: endpoint, responder) } catch { responder.respond(Problem(error).response) }
            }
        }
        for pattern in ["/", "/console/{file...}", "/api/v1/openapi.json"] {
            routes.add(.get, pattern, maximumBodyBytes: 0) { [self] request, responder in
                do { responder.respond(try file(for: request)) } catch { responder.respond(Problem(error).response) }
            }
        }
    }

    private func post(_ http: HTTPRequest, to endpoint: Endpoint, _ responder: HTTPResponder) throws {
        try policy.checkAddresses(http)
        try policy.checkOrigin(http)
        let request = try APIRequest(http, to: endpoint)
        guard let send = manager.current else { throw Problem(.serviceUnavailable, "the broker is starting") }
        send { $0.receive(request, responder) }
    }

    static func file(at path: String) -> [UInt8]? {
        var index = 0
        while let file = martlet_console_file_at(index)?.pointee {
            if String(cString: file.path) == path {
                return Array(UnsafeBufferPointer(start: file.bytes, count: file.size))
            }
            index += 1
        }
        return nil
    }

    private func file(for request: HTTPRequest) throws -> HTTPResponse {
        try policy.checkAddresses(request)
        let path =
            request.target.segments == [""] ? "/index.html" : "/" + request.target.segments.joined(separator: "/")
        guard let bytes = Self.file(at: path) else { throw Problem(.notFound, "there is nothing at this path") }
        let tag = "\"\(Base64.encode(HashFunction.sha256.digest(of: bytes).prefix(12)))\""
        let isKnown = request.headers["If-None-Match"] == tag
        var response = HTTPResponse(
            protected: .bytes(isKnown ? [] : bytes), type: Self.types[path.split(separator: ".").last] ?? "text/plain",
            isKnown ? .notModified : .ok)
        response.headers.set("Cache-Control", "no-cache")
        response.headers.set("ETag", tag)
        return response
    }
}
