extension BrokerKeys {
    static let quorum: [ConfigurationKey] = [
        list(
            "controller.quorum.voters", "",
            about: "Controllers that vote in Kafka's metadata quorum: id@host:port, comma separated."),
        list(
            "controller.quorum.bootstrap.servers", "",
            about: "Addresses at which nodes find Kafka's metadata quorum: host:port, comma separated."),
        int(
            "controller.quorum.election.timeout.ms", 1000, .atLeast(0),
            about: "Milliseconds without the leader of Kafka's metadata quorum after which an election begins."),
        int(
            "controller.quorum.election.backoff.max.ms", 1000, .atLeast(0),
            about: "Longest time in ms that a controller waits before it starts another election in the quorum."),
        int(
            "controller.quorum.fetch.timeout.ms", 2000, .atLeast(0),
            about: "Milliseconds without fetches by a majority after which the metadata quorum's leader resigns."),
        int(
            "controller.quorum.fetch.max.bytes", 1_048_576, .atLeast(1),
            about: "Largest size in bytes of the metadata that a node fetches from the quorum in one request."),
        int(
            "controller.quorum.fetch.snapshot.max.bytes", 1_048_576, .atLeast(1),
            about: "Largest part of a metadata snapshot, in bytes, that a node fetches in one request."),
        int(
            "controller.quorum.append.linger.ms", 25, .atLeast(0),
            about: "Milliseconds that the quorum's leader gathers metadata records before it writes them to disk."),
        int(
            "controller.quorum.request.timeout.ms", 2000, .atLeast(0),
            about: "Milliseconds that a node waits for a response from Kafka's metadata quorum."),
        int(
            "controller.quorum.retry.backoff.ms", 20, .atLeast(0),
            about: "Milliseconds before a failed request to Kafka's metadata quorum is retried."),
        boolean(
            "controller.quorum.auto.join.enable", false,
            about: "Whether a new controller adds itself to the voters of Kafka's metadata quorum."),
        string(
            "metadata.log.dir", nil, about: "Directory of Kafka's metadata log; when not set, the first of log.dirs."),
        int(
            "metadata.log.segment.bytes", 1_073_741_824, .atLeast(8_388_608),
            about: "Largest size of a segment of Kafka's metadata log, in bytes."),
        long(
            "metadata.log.segment.ms", 604_800_000,
            about: "Milliseconds after which Kafka's metadata log begins a new segment."),
        long(
            "metadata.log.max.record.bytes.between.snapshots", 20_971_520, .atLeast(1),
            about: "Bytes of new records in Kafka's metadata log after which a snapshot is taken."),
        long(
            "metadata.log.max.snapshot.interval.ms", 3_600_000, .atLeast(0),
            about: "Milliseconds after which a snapshot of new records in Kafka's metadata log is taken; 0: no limit."),
        long(
            "metadata.max.retention.bytes", 104_857_600,
            about: "Bytes that Kafka's metadata log and its snapshots may have before the oldest parts are deleted."),
        long(
            "metadata.max.retention.ms", 604_800_000,
            about: "Milliseconds that segments and snapshots of Kafka's metadata log are kept."),
        int(
            "metadata.max.idle.interval.ms", 500, .atLeast(0),
            about: "Milliseconds between two empty records that an idle Kafka controller writes; 0: it writes none."),
    ].withoutEffect
}
