extension BrokerKeys {
    static let tiered: [ConfigurationKey] = [
        boolean(
            "remote.log.storage.system.enable", false,
            about: "Whether the broker can keep segments in remote storage."),
        string(
            "remote.log.storage.manager.class.name", nil, .notEmpty,
            about: "Java class that reads and writes segments in remote storage."),
        string(
            "remote.log.storage.manager.class.path", nil,
            about: "Java class path of the class in remote.log.storage.manager.class.name."),
        string(
            "remote.log.storage.manager.impl.prefix", "rsm.config.", .notEmpty,
            about: "Prefix of the settings that are passed to the class in remote.log.storage.manager.class.name."),
        string(
            "remote.log.metadata.manager.class.name",
            "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager",
            .notEmpty,
            about: "Java class that keeps the metadata of the segments in remote storage."),
        string(
            "remote.log.metadata.manager.class.path", nil,
            about: "Java class path of the class in remote.log.metadata.manager.class.name."),
        string(
            "remote.log.metadata.manager.impl.prefix", "rlmm.config.", .notEmpty,
            about: "Prefix of the settings that are passed to the class in remote.log.metadata.manager.class.name."),
        string(
            "remote.log.metadata.manager.listener.name", nil, .notEmpty,
            about: "Listener through which the class that keeps remote metadata connects to the broker."),
        int(
            "remote.log.metadata.custom.metadata.max.bytes", 128, .atLeast(0),
            about: "Largest size in bytes of the metadata that remote storage may add to a segment."),
        long(
            "remote.log.index.file.cache.total.size.bytes", 1_073_741_824, .atLeast(1), update: .clusterWide,
            about: "Disk space in bytes for cached indexes of segments in remote storage."),
        int(
            "remote.log.manager.thread.pool.size", 2, .atLeast(1),
            about: "Old name of remote.log.manager.follower.thread.pool.size."),
        int(
            "remote.log.manager.copier.thread.pool.size", 10, .atLeast(1), update: .clusterWide,
            about: "Number of threads that copy segments to remote storage."),
        int(
            "remote.log.manager.expiration.thread.pool.size", 10, .atLeast(1), update: .clusterWide,
            about: "Number of threads that delete expired segments from remote storage."),
        int(
            "remote.log.manager.follower.thread.pool.size", 2, .atLeast(1), update: .clusterWide,
            about: "Number of threads that find out for followers up to which offset remote storage has records."),
        long(
            "remote.log.manager.task.interval.ms", 30_000, .atLeast(1),
            about: "Milliseconds between two checks for segments to copy to remote storage or to delete from it."),
        int(
            "remote.log.manager.copy.quota.window.num", 11, .atLeast(1),
            about: "Number of samples over which copying to remote storage is measured."),
        int(
            "remote.log.manager.copy.quota.window.size.seconds", 1, .atLeast(1),
            about: "Length in seconds of each sample over which copying to remote storage is measured."),
        int(
            "remote.log.manager.fetch.quota.window.num", 11, .atLeast(1),
            about: "Number of samples over which reading from remote storage is measured."),
        int(
            "remote.log.manager.fetch.quota.window.size.seconds", 1, .atLeast(1),
            about: "Length in seconds of each sample over which reading from remote storage is measured."),
        int(
            "remote.log.reader.threads", 10, .atLeast(1), update: .clusterWide,
            about: "Number of threads that read segments from remote storage."),
        int(
            "remote.log.reader.max.pending.tasks", 100, .atLeast(1),
            about: "Number of reads from remote storage that may wait for a thread; further reads fail."),
        int(
            "remote.fetch.max.wait.ms", 500, .atLeast(1), update: .clusterWide,
            about: "Longest time in ms that a fetch request waits for records from remote storage."),
        long(
            "remote.list.offsets.request.timeout.ms", 30_000, .atLeast(1), update: .clusterWide,
            about: "Milliseconds that a search for offsets in remote storage may take."),
        boolean(
            "follower.fetch.last.tiered.offset.enable", false, update: .clusterWide,
            about: "Whether an empty follower replicates only the records that are not yet in remote storage."),
    ].withoutEffect
}
