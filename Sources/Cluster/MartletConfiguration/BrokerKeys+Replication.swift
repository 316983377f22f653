extension BrokerKeys {
    static let replication: [ConfigurationKey] = [
        boolean(
            "controlled.shutdown.enable", true,
            about: "Whether a stopping broker first hands the leadership of its partitions to other brokers."),
        int(
            "broker.heartbeat.interval.ms", 2000,
            about: "Milliseconds between two heartbeats that a broker sends to the controller."),
        int(
            "broker.session.timeout.ms", 9000,
            about: "Milliseconds without a heartbeat after which a broker is fenced: it no longer leads partitions."),
        int(
            "initial.broker.registration.timeout.ms", 60_000,
            about: "Milliseconds in which a starting broker must register with the controller, or it stops."),
        int(
            "controller.socket.timeout.ms", 30_000,
            about: "Milliseconds that a request between the controller and a broker may take."),
        long(
            "replica.high.watermark.checkpoint.interval.ms", 5000,
            about: "Milliseconds between two writes of the partitions' high watermarks to disk."),
        int(
            "replica.socket.receive.buffer.bytes", 65_536,
            about: "Size in bytes of the receive buffer of a follower's connection to a leader."),
        int(
            "num.replica.fetchers", 1, .atLeast(1), update: .clusterWide,
            about: "Number of Kafka's connections for fetching from each other broker. Martlet uses one for each shard."
        ),
        int(
            "num.replica.alter.log.dirs.threads", nil,
            about: "Number of threads that move replicas between log directories; when not set, one per directory."),
        int("request.timeout.ms", 30_000, about: "Milliseconds that a broker waits for another broker's response."),
        int(
            "num.network.threads", 3, .atLeast(1), update: .clusterWide,
            about: "Number of Kafka's network threads. Martlet uses martlet.shards instead."),
        int(
            "num.io.threads", 8, .atLeast(1), update: .clusterWide,
            about: "Number of Kafka's request threads. Martlet uses martlet.shards instead."),
        int(
            "num.recovery.threads.per.data.dir", 2, .atLeast(1), update: .clusterWide,
            about: "Number of threads per log directory that recover logs when the broker starts."),
        int(
            "background.threads", 10, .atLeast(1), update: .clusterWide,
            about: "Number of Kafka's threads for background tasks."),
        long(
            "log.dir.failure.timeout.ms", 30_000, .atLeast(1),
            about: "Milliseconds in which a broker must report a failed log directory to the controller, or it stops."),
        int(
            "producer.purgatory.purge.interval.requests", 1000,
            about: "Number of completed produce requests after which Kafka removes them from memory."),
        int(
            "fetch.purgatory.purge.interval.requests", 1000,
            about: "Number of completed fetch requests after which Kafka removes them from memory."),
        int(
            "share.fetch.purgatory.purge.interval.requests", 1000,
            about: "Number of completed share fetch requests after which Kafka removes them from memory."),
        int(
            "delete.records.purgatory.purge.interval.requests", 1,
            about: "Number of completed DeleteRecords requests after which Kafka removes them from memory."),
        list(
            "early.start.listeners", nil,
            about: "Listeners that open before Kafka's authorizer is ready; when not set, controller.listener.names."),
    ].withoutEffect
}
