extension BrokerKeys {
    static let registry: [ConfigurationKey] = [
        list(
            "martlet.registry.listeners", "",
            about:
                "Addresses that serve the schema registry: host:port or https://host:port, comma separated; empty: none."
        ),
        short(
            "martlet.registry.replication.factor", 3, .atLeast(1),
            about: "Number of replicas of _schemas; when not set, 3, or one per broker if there are fewer."),
    ]
}
