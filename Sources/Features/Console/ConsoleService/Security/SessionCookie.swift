import HTTPServer

/// The cookie with the token of a login. Browsers share cookies between the ports of a host, so its name has the cluster's id.
struct SessionCookie {
    /// Browsers drop larger cookies without a word.
    static let maximumTokenBytes = 4_000

    private let request: HTTPRequest
    private let name: String

    init(of request: HTTPRequest, clusterID: String) {
        self.request = request
        name =
            (request.isSecure ? "__Host-" : "") + "martlet-" + clusterID.filter { $0.isLetter || $0.isNumber }.prefix(8)
    }

    var token: String? {
        let cookies = request.headers["Cookie"]?.split { $0 == ";" || $0 == " " }
        return cookies?.first { $0.hasPrefix(name + "=") }.map { String($0.dropFirst(name.count + 1)) }
    }

    /// - Parameter token: nil removes the cookie.
    func set(_ token: String?, in response: inout HTTPResponse) {
        let isSecure = request.isSecure || request.headers["Origin"]?.hasPrefix("https:") == true
        let attributes = (token == nil ? "; Max-Age=0" : "") + (isSecure ? "; Secure" : "")
        response.headers.add("Set-Cookie", "\(name)=\(token ?? ""); Path=/; HttpOnly; SameSite=Strict\(attributes)")
    }
}
