import MartletHTTPServer
import MartletTextFormats

extension HTTPResponse {
    /// Keeps a record's content from running as script in an administrator's browser, and other sites from framing the
    /// console to steal clicks.
    private static let contentSecurityPolicy = """
        default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; \
        form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'
        """

    static var noContent: HTTPResponse { HTTPResponse(status: .noContent) }

    var isServerError: Bool { status.rawValue >= 500 }

    /// A response that no other site can embed, and in which no data can become markup or script.
    init(protected body: Body, type: String, status: HTTPStatus = .ok) {
        let headers = HTTPHeaders([
            ("Content-Type", type),
            ("Content-Security-Policy", Self.contentSecurityPolicy),
            ("X-Content-Type-Options", "nosniff"),
            ("Cross-Origin-Resource-Policy", "same-origin"),
            ("Referrer-Policy", "same-origin"),
            ("Cache-Control", "no-store"),
        ])
        self.init(status: status, headers: headers, body: body)
    }

    init(_ json: JSON, status: HTTPStatus = .ok) {
        self.init(protected: .bytes(json.line), type: "application/json", status: status)
    }

    /// A JSON object whose first member is `records`.
    ///
    /// - Parameters:
    ///   - records: each is serialized JSON already.
    ///   - otherMembers: an object with at least one member.
    init(records: [[UInt8]], otherMembers: JSON) {
        var text = Array("{\"records\":[".utf8)
        text.appendList(records) { $0 += $1 }
        text += "],".utf8
        // Without its opening brace, that object continues this one.
        text += otherMembers.line.dropFirst()
        self.init(protected: .bytes(text), type: "application/json")
    }
}

extension JSON {
    var line: [UInt8] { serialized + [UInt8(ascii: "\n")] }
}
