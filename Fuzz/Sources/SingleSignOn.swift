import MartletOpenIDConnect

/// What an identity provider and a browser send during a login by OpenID Connect.
enum SingleSignOn {
    static func run(_ input: inout FuzzInput) {
        if let metadata = try? ProviderMetadata(input.part(), issuer: "https://login.example") {
            let endpoints = [metadata.authorizationEndpoint, metadata.tokenEndpoint]
            require(endpoints.allSatisfy { $0.hasPrefix("https://") }, "an endpoint without TLS")
        }
        let status = input.byte() % 2 == 0 ? 200 : 400
        if let response = try? TokenResponse(status: status, body: input.part()) {
            require(status == 200 && !response.idToken.isEmpty, "a token from a refusal")
        }
        if let login = LoginSecret(text: String(decoding: input.rest, as: UTF8.self)) {
            require(LoginSecret(text: login.text) == login, "a login's secret changes in its cookie")
        }
    }
}
