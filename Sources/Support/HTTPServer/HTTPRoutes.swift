/// The handlers of the server, by method and path.
public struct HTTPRoutes: Sendable {
    /// Responds to a request, at once or later, from any thread. The handler itself runs on the server's thread, so it must
    /// not block.
    public typealias Handler = @Sendable (HTTPRequest, HTTPResponder) -> Void

    /// The response to a request whose body is too large, instead of status 413 with a sentence.
    public var bodyTooLarge: HTTPResponse?
    /// Makes the response to a request that reaches no handler.
    public var refusal: @Sendable (HTTPStatus, _ reason: String) -> HTTPResponse = { .text($1 + "\n", status: $0) }
    private var routes: [HTTPRoute] = []

    public init() {}

    /// Adds a route. If several routes match a request, the first one is used.
    ///
    /// - Parameters:
    ///   - pattern: a path such as `/subjects/{subject}/versions`. A name in braces matches any one segment.
    ///     `{name...}` at the end matches all further segments, with the slashes between them.
    ///   - maximumBodyBytes: requests with a larger body are refused with status 413.
    public mutating func add(
        _ method: HTTPMethod, _ pattern: String, maximumBodyBytes: Int = 1 << 20, _ handler: @escaping Handler
    ) {
        routes.append(
            HTTPRoute(
                method: method, pattern: PathPattern(pattern), maximumBodyBytes: maximumBodyBytes, handler: handler))
    }

    enum Match {
        case route(HTTPRoute, parameters: [String: String])
        case notFound
        /// There are routes for the path, but only for these methods.
        case methodNotAllowed([HTTPMethod])
    }

    /// Finds the route of a request. HEAD requests use the GET route if there is none for HEAD.
    func match(_ method: HTTPMethod, _ segments: [String]) -> Match {
        var others: [HTTPMethod] = []
        var headRoute: Match?
        for route in routes {
            guard let parameters = route.pattern.match(segments) else { continue }
            if route.method == method { return .route(route, parameters: parameters) }
            if method == .head, route.method == .get, headRoute == nil {
                headRoute = .route(route, parameters: parameters)
            }
            if !others.contains(route.method) { others.append(route.method) }
        }
        if let headRoute { return headRoute }
        return others.isEmpty ? .notFound : .methodNotAllowed(others)
    }
}

struct HTTPRoute: Sendable {
    let method: HTTPMethod
    let pattern: PathPattern
    let maximumBodyBytes: Int
    let handler: HTTPRoutes.Handler
}

/// The pattern of a route's path.
struct PathPattern: Sendable {
    private enum Part {
        case literal(String)
        case one(String)
        case rest(String)
    }

    private let parts: [Part]

    init(_ text: String) {
        precondition(text.hasPrefix("/"), "a route's path begins with a slash")
        var parts: [Part] = []
        for segment in text.dropFirst().split(separator: "/", omittingEmptySubsequences: false) {
            precondition(
                parts.last.map { if case .rest = $0 { false } else { true } } ?? true,
                "{name...} is the last segment of a route's path")
            if segment.hasPrefix("{"), segment.hasSuffix("...}") {
                parts.append(.rest(String(segment.dropFirst().dropLast(4))))
            } else if segment.hasPrefix("{"), segment.hasSuffix("}") {
                parts.append(.one(String(segment.dropFirst().dropLast())))
            } else {
                parts.append(.literal(String(segment)))
            }
        }
        self.parts = parts
    }

    /// Returns the segments that match the pattern's names; nil if the path does not match.
    func match(_ segments: [String]) -> [String: String]? {
        var parameters: [String: String] = [:]
        for (index, part) in parts.enumerated() {
            if case .rest(let name) = part {
                parameters[name] = segments[min(index, segments.count)...].joined(separator: "/")
                return parameters
            }
            guard index < segments.count else { return nil }
            switch part {
            case .literal(let text): guard text == segments[index] else { return nil }
            case .one(let name), .rest(let name): parameters[name] = segments[index]
            }
        }
        return parts.count == segments.count ? parameters : nil
    }
}
