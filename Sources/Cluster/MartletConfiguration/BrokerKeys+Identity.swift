extension BrokerKeys {
    static let identity: [ConfigurationKey] = [
        int("node.id", 1, .atLeast(0), about: "The broker's id, unique in its cluster."),
        int("broker.id", -1, about: "Old name of node.id, used when node.id is not set; -1: not set."),
        string(
            "broker.rack", nil,
            about: "Rack or availability zone of the broker, which clients see in the cluster's metadata."),
        list(
            "process.roles", "broker", .someElements(["broker", "controller"]),
            about: "Roles of the process. It must contain broker; adding controller changes nothing."),
        list(
            "listeners", "PLAINTEXT://:9092",
            about: "Addresses that the broker listens on: NAME://host:port, comma separated. Port 0: any free port."),
        list(
            "advertised.listeners", nil,
            about: "Addresses that the broker tells clients to connect to; when not set, those of listeners."),
        string(
            "listener.security.protocol.map",
            "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT",
            about: "Security protocol of each listener: NAME:PROTOCOL, comma separated."),
        list(
            "controller.listener.names", "",
            about: "Names of listeners for Kafka's controllers. Martlet does not open them."),
        list(
            "log.dirs", nil,
            about: "Directories for the broker's data, comma separated; when not set, log.dir is used."),
        list("log.dir", "data", .notEmpty, about: "Directory for the broker's data, used when log.dirs is not set."),
        string(
            "martlet.cluster.id", nil,
            about: "Cluster id that a broker which is alone gives to new data; when not set, a random one."),
        boolean(
            "martlet.log.dirs.accept.lost", false,
            about: "Whether the broker starts when a data directory is lost; its partitions begin anew, empty."),
        int(
            "martlet.shards", nil, .between(1, 1024),
            about:
                "Number of threads that serve connections and partitions; when not set, one less than the cores that it may use."
        ),
    ]
}
