import MartletCryptography
import MartletPlainText
import MartletTextFormats

/// Signs requests to S3, as in "Signature Calculations for the Authorization Header" of Amazon S3's API reference.
struct SignatureV4 {
    /// What the signature covers.
    struct Request {
        var method: String
        /// The path, escaped as it is sent.
        var path: String
        /// The parameters, not escaped.
        var query: [String: String]
        /// The values by their lowercase names, without space around them. `host` has to be among them.
        var headers: [String: String]
        /// The SHA-256 of the body.
        var payloadHash: [UInt8]

        /// The query in the form that is signed. It has to be sent in the same form.
        var canonicalQuery: String {
            let parameters = query.map { (name: $0.key.percentEncoded, value: $0.value.percentEncoded) }
            return parameters.sorted { $0.name < $1.name }.map { "\($0.name)=\($0.value)" }.joined(separator: "&")
        }
    }

    private static let algorithm = "AWS4-HMAC-SHA256"

    let credentials: AWSCredentials
    let region: String
    /// In milliseconds since 1970. Amazon S3 refuses a request whose time differs from its own by 15 minutes.
    let time: Int64

    /// All headers to send: those of the request, and those of the signature.
    func signedHeaders(of request: Request) -> [(name: String, value: String)] {
        let timestamp = self.timestamp
        let payloadHash = Hexadecimal.encode(request.payloadHash)
        var headers = request.headers
        headers["x-amz-date"] = timestamp
        headers["x-amz-content-sha256"] = payloadHash
        headers["x-amz-security-token"] = credentials.sessionToken
        let sortedHeaders = headers.map { (name: $0.key, value: $0.value) }.sorted { $0.name < $1.name }
        let headerNames = sortedHeaders.map(\.name).joined(separator: ";")
        let headerLines = sortedHeaders.map { "\($0.name):\($0.value)\n" }.joined()

        let canonicalRequest = [
            request.method, request.path, request.canonicalQuery, headerLines, headerNames, payloadHash,
        ].joined(separator: "\n")
        let requestHash = HashFunction.sha256.digest(of: Array(canonicalRequest.utf8))
        let date = String(timestamp.prefix("YYYYMMDD".count))
        let scopeParts = [date, region, "s3", "aws4_request"]
        let scope = scopeParts.joined(separator: "/")
        let stringToSign = [Self.algorithm, timestamp, scope, Hexadecimal.encode(requestHash)].joined(separator: "\n")

        var signingKey = Array("AWS4\(credentials.secretAccessKey)".utf8)
        for part in scopeParts {
            signingKey = HashFunction.sha256.hmac(of: Array(part.utf8), key: signingKey)
        }
        let signature = HashFunction.sha256.hmac(of: Array(stringToSign.utf8), key: signingKey)
        let authorization =
            "\(Self.algorithm) Credential=\(credentials.accessKeyID)/\(scope), SignedHeaders=\(headerNames), "
            + "Signature=\(Hexadecimal.encode(signature))"
        return sortedHeaders + [(name: "authorization", value: authorization)]
    }

    /// The time as in `20130524T000000Z`.
    private var timestamp: String {
        let wholeSeconds = Instant.text(time).prefix { $0 != "." }
        return wholeSeconds.filter { $0 != "-" && $0 != ":" } + "Z"
    }
}
