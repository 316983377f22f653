import MartletHTTPClient
import MartletObjectStorage
import MartletPlainText
import MartletTextFormats

/// Reads the responses of the services that hand out temporary credentials. An error never quotes a body that may have secrets.
enum CredentialResponse {
    /// Reads the XML of STS's AssumeRoleWithWebIdentity.
    static func ofSTS(_ response: HTTPClientResponse) throws(ObjectStoreError) -> AWSCredentials {
        let document = XMLNode.parse(response.body)
        guard response.status == 200 else {
            let error = AWSErrorResponse(status: response.status, element: document?["Error"])
            let isTransient =
                response.hasTransientStatus || ["IDPCommunicationError", "Throttling"].contains(error.code)
            throw isTransient ? .unavailable("STS: \(error)") : .invalidCredentials("STS: \(error)")
        }
        let fields = document?["AssumeRoleWithWebIdentityResult"]?["Credentials"]
        return try credentials(from: "STS", tokenField: "SessionToken") { name in fields?[name]?.text.trimmed }
    }

    /// Reads the JSON of a container's endpoint or of the instance metadata.
    static func ofJSON(_ response: HTTPClientResponse, from service: String) throws(ObjectStoreError) -> AWSCredentials
    {
        guard response.status == 200 else {
            let reason = "\(service) responds with HTTP status \(response.status)"
            throw response.hasTransientStatus ? .unavailable(reason) : .invalidCredentials(reason)
        }
        let fields = try? JSON(response.body)
        return try credentials(from: service, tokenField: "Token") { name in fields?[name]?.stringValue }
    }

    private static func credentials(
        from service: String, tokenField: String, field: (_ name: String) -> String?
    ) throws(ObjectStoreError) -> AWSCredentials {
        func required(_ name: String) throws(ObjectStoreError) -> String {
            guard let value = field(name), !value.isEmpty else {
                throw .invalidCredentials("the response of \(service) has no \(name)")
            }
            return value
        }

        let accessKeyID = try required("AccessKeyId")
        let secret = try required("SecretAccessKey")
        let token = try required(tokenField)
        guard let expiration = Instant.milliseconds(try required("Expiration")) else {
            throw .invalidCredentials("the Expiration in the response of \(service) is no time")
        }
        return AWSCredentials(
            accessKeyID: accessKeyID, secretAccessKey: secret, sessionToken: token, expiration: expiration)
    }
}
