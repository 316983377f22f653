public import MartletRuntime

/// How a bucket is reached. What is nil here is taken from `AWSConfiguration`.
public struct S3Options: Sendable {
    /// Where the name of the bucket goes in a URL.
    public enum Addressing: String, Sendable, CaseIterable {
        /// `virtual` at Amazon, if the name can be a host's. Otherwise `path`.
        case auto
        /// `https://HOST/BUCKET/KEY`
        case path
        /// `https://BUCKET.HOST/KEY`
        case virtual
    }

    /// The values of the header `x-amz-server-side-encryption`.
    public enum Encryption: String, Sendable, CaseIterable {
        /// With keys that S3 manages (SSE-S3).
        case s3Managed = "AES256"
        /// With a key of KMS (SSE-KMS).
        case kms = "aws:kms"
    }

    /// The URL of a server other than Amazon's.
    public var endpoint: String?
    /// Without any configured region, it is `us-east-1`.
    public var region: String?
    public var addressing = Addressing.auto
    /// nil leaves the encryption to the bucket's default.
    public var encryption: Encryption?
    /// The id or ARN of the key for `Encryption.kms`; nil for the account's default key.
    public var kmsKeyID: String?
    /// A request fails if it makes no progress for this time.
    public var idleTimeout = Interval.seconds(30)

    public init() {}
}
