extension BrokerKeys {
    static let coordinators: [ConfigurationKey] = [
        int(
            "transaction.state.log.load.buffer.size", 5_242_880, .atLeast(1),
            about: "Bytes that a transaction coordinator reads at a time when it loads transactions from disk."),
        int(
            "transaction.abort.timed.out.transaction.cleanup.interval.ms", 10_000, .atLeast(1),
            about: "Milliseconds between two checks for transactions to abort because they timed out."),
        boolean(
            "transaction.two.phase.commit.enable", false,
            about: "Whether producers may take part in two-phase commits of an external coordinator."),
        int(
            "add.partitions.to.txn.retry.backoff.ms", 20, .atLeast(1),
            about: "Milliseconds before a broker tries again to add a partition to a transaction."),
        int(
            "add.partitions.to.txn.retry.backoff.max.ms", 100, .atLeast(0),
            about: "Milliseconds after which a broker gives up adding a partition to a transaction."),
        int(
            "share.coordinator.state.topic.num.partitions", 50, .atLeast(1),
            about: "Number of partitions of the internal topic __share_group_state."),
        short(
            "share.coordinator.state.topic.replication.factor", 3, .atLeast(1),
            about: "Number of replicas of the internal topic __share_group_state."),
        short(
            "share.coordinator.state.topic.min.isr", 2, .atLeast(1),
            about: "Value of min.insync.replicas for the internal topic __share_group_state."),
        int(
            "share.coordinator.state.topic.segment.bytes", 104_857_600, .atLeast(1),
            about: "Largest size in bytes of a segment of the internal topic __share_group_state."),
        int(
            "share.coordinator.state.topic.compression.codec", 0,
            about: "Codec of the internal topic __share_group_state: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd."),
        int(
            "share.coordinator.load.buffer.size", 5_242_880, .atLeast(1),
            about: "Bytes that a share coordinator reads at a time when it loads the state of share groups from disk."),
        int(
            "share.coordinator.snapshot.update.records.per.snapshot", 500, .between(0, 500),
            about: "Number of updates to a share partition's state that are written between two snapshots of it."),
        int("share.coordinator.threads", 1, .atLeast(1), about: "Number of threads of Kafka's share coordinator."),
        int(
            "share.coordinator.append.linger.ms", -1, .atLeast(-1),
            about: "Milliseconds that a share coordinator gathers records before it writes them; -1: depends on load."),
        int(
            "share.coordinator.cached.buffer.max.bytes", 1_048_588, .atLeast(524_288), update: .clusterWide,
            about: "Largest write buffer in bytes that a share coordinator keeps for reuse."),
        list(
            "group.share.assignors", "simple",
            about: "Assignor that divides partitions among the members of share groups. Only simple exists."),
        list(
            "group.streams.assignors", "sticky",
            about: "Assignors that divide tasks among the members of streams groups. Only sticky exists."),
        int(
            "group.streams.num.warmup.replicas", 2, .atLeast(0),
            about: "Number of warm-up tasks that a streams group may have at a time."),
        int(
            "group.streams.max.warmup.replicas", 20, .atLeast(0),
            about: "Largest number of warm-up tasks that a streams group may ask for."),
        className(
            "group.streams.topology.description.plugin.class",
            about: "Java class that stores the topology descriptions of streams groups. Martlet stores them itself."),
    ].withoutEffect
}
