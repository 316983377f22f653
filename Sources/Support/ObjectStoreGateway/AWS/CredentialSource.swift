/// Where the credentials of a store come from.
enum CredentialSource: Sendable, Equatable {
    case variables(AWSCredentials)
    /// The file is read again for each fetch, so keys can be rotated without a restart.
    case file(AWSProfileFile)
    case webIdentity(WebIdentity)
    case container(Container)
    case instanceMetadata(InstanceMetadata)

    /// An OpenID Connect token that STS exchanges for a role's credentials, as with Kubernetes' service accounts.
    struct WebIdentity: Sendable, Equatable {
        var tokenFile: String
        var roleARN: String
        var sessionName: String
        var sts: HTTPEndpoint
    }

    /// The credentials endpoint of ECS, or of EKS Pod Identity.
    struct Container: Sendable, Equatable {
        var url: String
        /// A file with the value of the header `Authorization`. It wins over `token`.
        var tokenFile: String?
        var token: String?
    }

    /// The instance metadata service of EC2 (IMDS).
    struct InstanceMetadata: Sendable, Equatable {
        var endpoint: HTTPEndpoint
        /// Whether requests may go without a session token (IMDSv1) if the service gives none.
        var allowsVersion1: Bool
    }
}

extension CredentialSource: CustomStringConvertible {
    var description: String {
        switch self {
        case .variables: "the variable AWS_ACCESS_KEY_ID"
        case .file(let file): "the file \(file.path)"
        case .webIdentity(let identity): "the role \(identity.roleARN), by the web identity in \(identity.tokenFile)"
        case .container: "the container's credentials endpoint"
        case .instanceMetadata(let service): "the instance metadata at \(service.endpoint)"
        }
    }
}

extension CredentialSource {
    static let advice = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or choose a profile with AWS_PROFILE"

    /// The first source that is configured, in the order of botocore.
    ///
    /// - Throws: if that source is incomplete or not supported. Going on to the next one would act as another user than
    ///   AWS's tools do on the same machine.
    static func choose(from aws: AWSConfiguration, region: String) throws(ObjectStoreSetupError) -> CredentialSource {
        if let credentials = try credentialsInVariables(aws) { return .variables(credentials) }
        if aws.profileSetting("web_identity_token_file") == nil { try refuseProfile(with: ["role_arn"], in: aws) }
        if let identity = try webIdentity(aws, region: region) { return .webIdentity(identity) }
        try refuseProfile(with: ["sso_account_id", "sso_role_name"], in: aws)
        if try aws.credentialsFile.credentials() != nil { return .file(aws.credentialsFile) }
        try refuseProfile(with: ["login_session", "credential_process"], in: aws)
        if try aws.configFile.credentials() != nil { return .file(aws.configFile) }
        if let container = try container(aws) { return .container(container) }
        if let service = try instanceMetadata(aws) { return .instanceMetadata(service) }
        throw ObjectStoreSetupError("there are no credentials: \(advice)")
    }

    private static func refuseProfile(with keys: [String], in aws: AWSConfiguration) throws(ObjectStoreSetupError) {
        guard let key = keys.first(where: { aws.profileSetting($0) != nil }) else { return }
        throw ObjectStoreSetupError(
            "the AWS profile \(aws.profileName) gets its credentials by \(key), which Martlet does not support; "
                + "'aws configure export-credentials --format env' turns them into variables")
    }

    private static func credentialsInVariables(
        _ aws: AWSConfiguration
    ) throws(ObjectStoreSetupError) -> AWSCredentials? {
        guard let accessKeyID = aws.variable("AWS_ACCESS_KEY_ID") else { return nil }
        guard let secret = aws.variable("AWS_SECRET_ACCESS_KEY") else {
            throw ObjectStoreSetupError("AWS_ACCESS_KEY_ID is set, but AWS_SECRET_ACCESS_KEY is not")
        }
        let token = aws.variable("AWS_SECURITY_TOKEN") ?? aws.variable("AWS_SESSION_TOKEN")
        guard ![accessKeyID, secret, token ?? ""].contains(where: { $0.contains(where: \.isNewline) }) else {
            throw ObjectStoreSetupError("the access key, its secret or its token in the environment has a line break")
        }
        return AWSCredentials(accessKeyID: accessKeyID, secretAccessKey: secret, sessionToken: token)
    }

    private static func webIdentity(
        _ aws: AWSConfiguration, region: String
    ) throws(ObjectStoreSetupError) -> WebIdentity? {
        guard let tokenFile = aws.setting(variable: "AWS_WEB_IDENTITY_TOKEN_FILE", profile: "web_identity_token_file")
        else { return nil }
        guard let roleARN = aws.setting(variable: "AWS_ROLE_ARN", profile: "role_arn") else {
            throw ObjectStoreSetupError("a web identity needs a role: set AWS_ROLE_ARN")
        }
        let customURL = try aws.customEndpoint(ofService: "STS")
        return WebIdentity(
            tokenFile: tokenFile, roleARN: roleARN,
            sessionName: aws.setting(variable: "AWS_ROLE_SESSION_NAME", profile: "role_session_name") ?? "martlet",
            sts: try aws.endpoint(ofService: "STS", region: region, customURL: customURL))
    }

    private static func container(_ aws: AWSConfiguration) throws(ObjectStoreSetupError) -> Container? {
        let urlOfECS = aws.variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI").map { "http://169.254.170.2\($0)" }
        guard let url = urlOfECS ?? aws.variable("AWS_CONTAINER_CREDENTIALS_FULL_URI") else { return nil }
        let urlWithoutQuery = String(url.prefix { $0 != "?" })
        let endpoint = try HTTPEndpoint(urlWithoutQuery, of: "the container's credentials")
        guard endpoint.usesTLS || isOnThisMachine(endpoint.host) else {
            throw ObjectStoreSetupError("credentials are not fetched from \(endpoint.host) without https")
        }
        return Container(
            url: url, tokenFile: aws.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"),
            token: aws.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN"))
    }

    /// Whether the host is a loopback address, or that of the agent of ECS or EKS.
    private static func isOnThisMachine(_ host: String) -> Bool {
        if ["localhost", "[::1]", "169.254.170.2", "169.254.170.23", "[fd00:ec2::23]"].contains(host) { return true }
        let octets = host.split(separator: ".", omittingEmptySubsequences: false)
        return octets.count == 4 && octets[0] == "127" && octets.allSatisfy { UInt8($0) != nil }
    }

    private static func instanceMetadata(_ aws: AWSConfiguration) throws(ObjectStoreSetupError) -> InstanceMetadata? {
        guard aws.variable("AWS_EC2_METADATA_DISABLED")?.lowercased() != "true" else { return nil }
        let custom = aws.setting(
            variable: "AWS_EC2_METADATA_SERVICE_ENDPOINT", profile: "ec2_metadata_service_endpoint")
        let mode = aws.setting(
            variable: "AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE", profile: "ec2_metadata_service_endpoint_mode")
        let standard = mode?.lowercased() == "ipv6" ? "http://[fd00:ec2::254]" : "http://169.254.169.254"
        return InstanceMetadata(
            endpoint: try HTTPEndpoint(custom ?? standard, of: "the instance metadata"),
            allowsVersion1: !aws.isEnabled(
                variable: "AWS_EC2_METADATA_V1_DISABLED", profile: "ec2_metadata_v1_disabled"))
    }
}

extension HTTPEndpoint {
    /// - Parameter service: what the URL is for, as the error names it. The error leaves out the URL, which may have a password.
    init(_ url: String, of service: String) throws(ObjectStoreSetupError) {
        guard let endpoint = HTTPEndpoint(url) else {
            throw ObjectStoreSetupError(
                "the endpoint of \(service) has to be a URL such as https://HOST:PORT, without a user or a query")
        }
        self = endpoint
    }
}
