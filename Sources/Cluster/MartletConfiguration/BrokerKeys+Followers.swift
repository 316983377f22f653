extension BrokerSetting<Int64> {
    public static let replicaFetchBackoffMs = Self(
        int(
            "replica.fetch.backoff.ms", 1000, .atLeast(0),
            about: "Milliseconds that a follower waits at most after a failed fetch; the first waits are shorter."))

    public static let replicaFetchMaxBytes = Self(
        int(
            "replica.fetch.max.bytes", 1_048_576, .atLeast(0),
            about: "Bytes that a follower fetches for each partition in one request."))

    public static let replicaFetchMinBytes = Self(
        int(
            "replica.fetch.min.bytes", 1,
            about: "Bytes that a follower's fetch waits for, but no longer than replica.fetch.wait.max.ms."))

    public static let replicaFetchResponseMaxBytes = Self(
        int(
            "replica.fetch.response.max.bytes", 10_485_760, .atLeast(0),
            about: "Bytes that a follower fetches in one request, for all partitions together."))

    public static let replicaFetchWaitMaxMs = Self(
        int(
            "replica.fetch.wait.max.ms", 500,
            about: "Milliseconds that a follower's fetch waits at most for replica.fetch.min.bytes."))

    public static let replicaLagTimeMaxMs = Self(
        long(
            "replica.lag.time.max.ms", 30_000,
            about: "Milliseconds that a follower may be behind the leader before it leaves the in-sync replicas."))

    public static let replicaSocketTimeoutMs = Self(
        int("replica.socket.timeout.ms", 30_000, about: "Milliseconds that a follower waits for a leader's response."))
}

extension BrokerKeys {
    static let followers = definitions(
        .replicaFetchBackoffMs, .replicaFetchMaxBytes, .replicaFetchMinBytes, .replicaFetchResponseMaxBytes,
        .replicaFetchWaitMaxMs, .replicaLagTimeMaxMs, .replicaSocketTimeoutMs)
}
