/// Why an operation of an `ObjectStore` has failed. The texts are for operators, and contain no secrets.
///
/// Only `noSuchObject` says that something is absent. A missing bucket or a proxy's "404 Not Found" is another case, so
/// that a store that fails never looks like an empty one.
public enum ObjectStoreError: Error, Sendable, Equatable {
    /// The bucket exists, and has no object with this key.
    case noSuchObject
    /// The object ends before the range does.
    case rangeNotSatisfiable
    /// There is no response, or the server is overloaded or has failed. A later attempt may succeed. A write or a deletion
    /// may have been carried out, or may still be.
    case unavailable(String)

    /// The bucket does not exist, or the directory is not marked as a store.
    case noSuchBucket
    /// The bucket is in another region, which the server may have named.
    case wrongRegion(expected: String?)
    /// There are no credentials, or the server does not accept them.
    case invalidCredentials(String)
    /// The credentials lack the permission.
    case accessDenied(String)
    /// The server's clock and ours differ by more than it allows.
    case clockSkew
    /// The server's certificate has failed verification.
    case untrustedCertificate(String)
    /// The server accepts uploads without confirming the requested encryption. The object may exist in plain form.
    case notEncrypted
    /// The server has refused the request for another reason, and has not carried it out.
    case refused(String)
    /// The response is not one of S3. What the server has done is unknown.
    case unexpectedResponse(String)

    /// Whether the server has left it open if a write or a deletion takes effect.
    public var leavesOutcomeUnknown: Bool {
        switch self {
        case .unavailable, .unexpectedResponse: true
        default: false
        }
    }
}

extension ObjectStoreError: CustomStringConvertible {
    public var description: String {
        switch self {
        case .noSuchObject: "the object does not exist"
        case .rangeNotSatisfiable: "the object is shorter than expected"
        case .unavailable(let reason): "the store is not available: \(reason)"
        case .noSuchBucket: "the bucket does not exist"
        case .wrongRegion(let region?): "the bucket is in the region \(region)"
        case .wrongRegion(nil): "the bucket is in another region"
        case .invalidCredentials(let reason): "there are no valid credentials: \(reason)"
        case .accessDenied(let reason): "permission is denied: \(reason)"
        case .clockSkew: "the clocks of this machine and of the server differ too much"
        case .untrustedCertificate(let reason): "the server's certificate is not trusted: \(reason)"
        case .notEncrypted: "the server does not confirm the requested encryption"
        case .refused(let reason): "the server has refused the request: \(reason)"
        case .unexpectedResponse(let reason): "the server does not respond as S3 does: \(reason)"
        }
    }
}
