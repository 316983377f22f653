import HTTPServer
import TextFormats

extension HTTPResponse {
    private static let policy = """
        default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; \
        form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'
        """

    static var noContent: HTTPResponse { HTTPResponse(status: .noContent) }

    /// A response that no other site can embed, and in which no data can become markup or script.
    init(protected body: Body, type: String, _ status: HTTPStatus = .ok) {
        let headers = HTTPHeaders([
            ("Content-Type", type), ("Content-Security-Policy", Self.policy), ("X-Content-Type-Options", "nosniff"),
            ("Cross-Origin-Resource-Policy", "same-origin"), ("Referrer-Policy", "same-origin"),
            ("Cache-Control", "no-store"),
        ])
        self.init(status: status, headers: headers, body: body)
    }

    init(_ json: JSON, _ status: HTTPStatus = .ok) {
        self.init(protected: .bytes(json.line), type: "application/json", status)
    }

    /// An object with the member `records`, which are JSON already, and those of `rest`.
    init(records: [[UInt8]], _ rest: JSON) {
        var text = Array("{\"records\":[".utf8)
        text.appendList(records) { $0 += $1 }
        text += "],".utf8
        text += rest.line.dropFirst()
        self.init(protected: .bytes(text), type: "application/json")
    }
}

extension JSON {
    var line: [UInt8] { serialized + [UInt8(ascii: "\n")] }
}
