/// An access key of AWS, or of a server that is compatible with it.
struct AWSCredentials: Sendable, Equatable {
    var accessKeyID: String
    var secretAccessKey: String
    /// Only temporary credentials have one.
    var sessionToken: String?
    /// In milliseconds since 1970; nil if the source does not say when they end.
    var expiration: Int64?
}

extension AWSCredentials: CustomStringConvertible {
    /// Leaves out the secrets, should the value ever reach a message.
    var description: String { "the access key \(accessKeyID)" }
}
