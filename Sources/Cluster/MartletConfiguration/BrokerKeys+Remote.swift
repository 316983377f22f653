extension BrokerSetting<String?> {
    public static let remoteUrl = Self(
        string(
            "martlet.remote.url", nil,
            about: "Object store that keeps a continuous backup: s3://BUCKET/PREFIX or file:///DIRECTORY; when not "
                + "set, there is no backup."))
    public static let remoteEndpoint = Self(
        string(
            "martlet.remote.endpoint", nil,
            about: "URL of an S3 server other than Amazon's; when not set, AWS_ENDPOINT_URL or the AWS profile's."))
    public static let remoteRegion = Self(
        string(
            "martlet.remote.region", nil,
            about: "Region of the bucket; when not set, AWS_REGION, the AWS profile's, or us-east-1."))
    public static let remoteEncryption = Self(
        string(
            "martlet.remote.encryption", nil, .oneOf(["AES256", "aws:kms"]),
            about: "Server-side encryption of new objects; when not set, the bucket's default."))
    public static let remoteKmsKey = Self(
        string(
            "martlet.remote.kms.key", nil,
            about: "Id or ARN of the key for the encryption aws:kms; when not set, the account's default key."))
}

extension BrokerSetting<String> {
    public static let remoteAddressing = Self(
        string(
            "martlet.remote.addressing", "auto", .oneOf(["auto", "path", "virtual"]),
            about: "Whether the bucket's name is in the path of a URL or in its host (virtual); auto: in the host "
                + "only for Amazon S3."))
}

extension BrokerSetting<Int64> {
    public static let remoteIntervalMs = Self(
        long(
            "martlet.remote.interval.ms", 60_000, .between(100, 86_400_000),
            about: "Milliseconds between two restore points."))
    public static let remoteRestoreWindowMs = Self(
        long(
            "martlet.remote.restore.window.ms", 86_400_000, .between(1_000, 10 * 366 * 86_400_000),
            about: "Milliseconds for which restore points are kept."))
    public static let remoteLogManagerCopyMaxBytesPerSecond = Self(
        long(
            "remote.log.manager.copy.max.bytes.per.second", Int64.max, .atLeast(1), update: .clusterWide,
            about: "Bytes per second that the broker may copy to remote storage."))
    public static let remoteLogManagerFetchMaxBytesPerSecond = Self(
        long(
            "remote.log.manager.fetch.max.bytes.per.second", Int64.max, .atLeast(1), update: .clusterWide,
            about: "Bytes per second that the broker may read from remote storage for consumers."))
}

extension BrokerKeys {
    static let remote = definitions(
        .remoteUrl, .remoteEndpoint, .remoteRegion, .remoteEncryption, .remoteKmsKey, .remoteAddressing,
        .remoteIntervalMs, .remoteRestoreWindowMs, .remoteLogManagerCopyMaxBytesPerSecond,
        .remoteLogManagerFetchMaxBytesPerSecond)
}
