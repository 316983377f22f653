// swift-tools-version: 6.2
import PackageDescription

let strict: [SwiftSetting] = [
    .treatAllWarnings(as: .error),
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("MemberImportVisibility"),
]

/// A library in `Sources/<name>`. docs/ARCHITECTURE.md lists which modules each library may import.
func room(_ name: String, _ dependencies: [Target.Dependency] = []) -> Target {
    .target(name: name, dependencies: dependencies, exclude: ["README.md"], swiftSettings: strict)
}

func tests(
    _ subject: String, _ dependencies: [Target.Dependency], exclude: [String] = [], resources: [Resource] = []
) -> Target {
    .testTarget(
        name: "\(subject)Tests", dependencies: [.byName(name: subject), "TestSupport"] + dependencies, exclude: exclude,
        resources: resources, swiftSettings: strict)
}

let package = Package(
    name: "martlet",
    products: [
        .executable(name: "martlet", targets: ["martlet"]),
        .library(name: "MartletTesting", targets: ["MartletTesting"]),
    ],
    targets: [
        // C libraries
        .target(name: "CSystem", exclude: ["README.md"], cSettings: [.define("_GNU_SOURCE")]),
        .systemLibrary(name: "CZlib"),
        .systemLibrary(name: "CZstd"),
        .systemLibrary(name: "CLz4"),
        .systemLibrary(name: "CSnappy"),
        .systemLibrary(name: "CMd"),
        .systemLibrary(name: "COpenSSL"),
        .target(name: "CProgram", exclude: ["README.md"]),
        .target(
            name: "CMicrohttpd", dependencies: ["CSystem"], exclude: ["README.md"],
            cSettings: [.define("_GNU_SOURCE")]),
        .target(
            name: "CCurl", dependencies: ["CSystem"], exclude: ["README.md"], cSettings: [.define("_GNU_SOURCE")]),
        .target(
            name: "CRe2", exclude: ["README.md"],
            linkerSettings: [.linkedLibrary(":libre2.a"), .linkedLibrary("stdc++")]),
        .target(
            name: "CProtobuf", exclude: ["README.md", "built_in_files.py"],
            linkerSettings: [.linkedLibrary(":libprotobuf.a"), .linkedLibrary("stdc++")]),

        // Libraries without knowledge of Kafka
        room("Collections"),
        room("CommandLine"),
        room("Metrics"),
        room("TextFormats"),
        room("RegularExpressions", ["CRe2"]),
        room("Bytes", ["CSystem"]),
        room("Logging", ["CSystem"]),
        .target(
            name: "Cryptography", dependencies: ["COpenSSL"], exclude: ["README.md"], swiftSettings: strict,
            // A library is linked where it is first named, and that of TLS has to come before this one.
            linkerSettings: [.linkedLibrary(":libssl.a"), .linkedLibrary(":libcrypto.a")]),
        room("Files", ["Bytes", "CSystem"]),

        // Protocol and records
        room("KafkaProtocol", ["Bytes"]),
        room("KafkaProtocolMore", ["Bytes", "KafkaProtocol"]),
        .executableTarget(name: "MessageGenerator", exclude: ["README.md"], swiftSettings: strict),
        .target(
            name: "Records", dependencies: ["Bytes", "CSystem", "CZlib", "CZstd", "CLz4", "CSnappy"],
            exclude: ["README.md"], swiftSettings: strict,
            linkerSettings: [
                .linkedLibrary(":libzstd.a"), .linkedLibrary(":liblz4.a"), .linkedLibrary(":libsnappy.a"),
                .linkedLibrary(":libz.a"), .linkedLibrary("stdc++"),
            ]),

        // Schemas
        room("Schemas", ["TextFormats"]),
        room("AvroSchemas", ["Schemas", "TextFormats"]),
        room("ProtobufSchemas", ["CProtobuf", "Collections", "Schemas", "TextFormats"]),
        room("JSONSchemas", ["RegularExpressions", "Schemas", "TextFormats"]),

        // Cores and their shells
        room("SASL", ["Cryptography", "TextFormats"]),
        room("Configuration", ["Cryptography", "SASL"]),
        room("Runtime", ["Bytes", "CSystem", "Collections", "Logging", "Metrics"]),
        .target(
            name: "TLS", dependencies: ["COpenSSL", "Files", "RegularExpressions", "Runtime"], exclude: ["README.md"],
            swiftSettings: strict, linkerSettings: [.linkedLibrary(":libssl.a"), .linkedLibrary(":libcrypto.a")]),
        room("HTTPServer", ["CMicrohttpd", "Logging", "Runtime"]),
        room("HTTPClient", ["CCurl", "Runtime"]),
        room("LogStorage", ["Bytes", "Collections", "Records", "Files"]),
        room("DiskScheduler", ["Bytes", "Files", "LogStorage", "Metrics", "Runtime"]),
        room("Metadata", ["Bytes", "Collections", "KafkaProtocol", "Configuration", "Cryptography", "SASL"]),
        .target(
            name: "SchemaRegistry",
            dependencies: [
                "AvroSchemas", "Bytes", "CMd", "Collections", "Configuration", "JSONSchemas", "ProtobufSchemas",
                "Records",
                "Schemas", "TextFormats",
            ], exclude: ["README.md"], swiftSettings: strict, linkerSettings: [.linkedLibrary(":libmd.a")]),
        room("Authorization", ["Bytes", "KafkaProtocol", "KafkaProtocolMore", "Metadata"]),
        room("Quotas", ["Metadata"]),
        room("Mirroring", ["Bytes", "Configuration", "KafkaProtocol", "KafkaProtocolMore", "Metadata", "Records"]),
        room(
            "Controller",
            [
                "Authorization", "Bytes", "Metadata", "Mirroring", "SASL", "KafkaProtocol", "KafkaProtocolMore",
                "Configuration", "Files",
            ]),
        room("EmbeddedStore", ["Bytes", "CSystem", "Files", "Metadata"]),
        room("EtcdStore", ["Bytes", "CSystem", "Files", "Metadata"]),
        room("EtcdGateway", ["EtcdStore", "HTTPClient", "Runtime", "TextFormats"]),
        room("Coordination", ["Bytes", "Collections", "KafkaProtocol"]),
        room(
            "GroupCoordinator",
            [
                "Bytes", "Collections", "Configuration", "Coordination", "Files", "KafkaProtocol", "KafkaProtocolMore",
                "Metadata",
            ]),
        room(
            "TransactionCoordinator",
            ["Bytes", "Collections", "Configuration", "Coordination", "Files", "KafkaProtocol", "KafkaProtocolMore"]),
        room("Replication", ["Bytes", "Collections", "Files", "Records", "LogStorage", "Metadata"]),
        room(
            "Partitions",
            [
                "Bytes", "Collections", "Configuration", "DiskScheduler", "Files", "KafkaProtocol", "LogStorage",
                "Logging", "Metadata", "Records", "Replication", "Runtime",
            ]),
        room("Re2Patterns", ["GroupCoordinator", "RegularExpressions"]),
        room(
            "BrokerLinks",
            [
                "Bytes", "Collections", "Configuration", "Cryptography", "Files", "HTTPClient", "KafkaProtocol",
                "KafkaProtocolMore",
                "Runtime", "SASL", "TLS", "TextFormats",
            ]),
        room(
            "KafkaClientCore",
            [
                "Authorization", "Metadata", "Mirroring", "BrokerLinks", "Bytes", "Collections", "KafkaProtocol",
                "KafkaProtocolMore", "Records", "Runtime", "SASL",
            ]),
        room(
            "Broker",
            [
                "Authorization",
                "BrokerLinks", "Bytes", "Collections", "Configuration", "Controller", "Coordination", "DiskScheduler",
                "EmbeddedStore", "EtcdGateway", "EtcdStore", "Files", "GroupCoordinator", "HTTPClient", "HTTPServer",
                "KafkaClientCore", "KafkaProtocol", "KafkaProtocolMore", "LogStorage", "Logging", "Metadata", "Metrics",
                "Mirroring", "Partitions",
                "Quotas", "Re2Patterns", "Records", "RegularExpressions", "Replication", "Runtime", "SchemaRegistry",
                "Schemas", "Cryptography", "SASL", "TLS",
                "TransactionCoordinator",
            ]),
        room("MartletTesting", ["Broker", "Configuration"]),
        .executableTarget(
            name: "martlet",
            dependencies: [
                "Authorization", "Broker", "BrokerLinks", "Bytes", "CProgram", "CSystem", "CommandLine",
                "Configuration", "Cryptography", "EtcdGateway", "EtcdStore", "Files", "HTTPClient", "KafkaClientCore",
                "KafkaProtocol", "KafkaProtocolMore", "LogStorage", "Logging", "Mirroring", "ProtobufSchemas",
                "Records", "RegularExpressions", "Runtime", "SASL",
                "SchemaRegistry", "Schemas", "TLS", "TextFormats",
            ],
            exclude: ["README.md"], swiftSettings: strict),

        // Tests
        .target(name: "TestSupport", dependencies: ["Bytes"], path: "Tests/TestSupport", swiftSettings: strict),
        tests("Bytes", []),
        tests(
            "Broker",
            [
                "BrokerLinks", "Bytes", "Configuration", "Files", "KafkaProtocol", "KafkaProtocolMore",
                "MartletTesting",
                "Metadata", "Mirroring", "Partitions", "Records", "Replication", "Runtime", "SchemaRegistry",
                "ScriptedLinks",
                "Simulator",
            ]),
        tests("CommandLine", []),
        tests("Logging", []),
        tests("Metrics", []),
        .target(
            name: "ScriptedLinks", dependencies: ["BrokerLinks", "Bytes", "Runtime"], path: "Tests/ScriptedLinks",
            swiftSettings: strict),
        tests("BrokerLinks", ["Bytes", "KafkaProtocol", "Runtime"]),
        tests(
            "KafkaClientCore",
            [
                "BrokerLinks", "Bytes", "KafkaProtocol", "KafkaProtocolMore", "Records", "ReferenceKafka", "Runtime",
                "ScriptedLinks",
            ]),
        tests(
            "martlet",
            [
                "BrokerLinks", "Bytes", "CommandLine", "Configuration", "KafkaClientCore", "KafkaProtocol",
                "MartletTesting", "ReferenceKafka", "Runtime",
            ]),
        .target(
            name: "Simulator",
            dependencies: [
                "Broker", "BrokerLinks", "Bytes", "Configuration", "Coordination", "DiskScheduler", "EmbeddedStore",
                "EtcdStore", "Files", "KafkaClientCore", "KafkaProtocol", "KafkaProtocolMore", "LogStorage", "Logging",
                "Metadata", "Mirroring", "Records", "Replication", "Runtime", "SchemaRegistry",
                "TransactionCoordinator",
            ],
            path: "Tests/Simulator", exclude: ["README.md"], swiftSettings: strict),
        .executableTarget(
            name: "PlantedBugs", dependencies: ["Files", "Logging", "Simulator"], path: "Tests/PlantedBugs",
            swiftSettings: strict),
        .executableTarget(
            name: "Simulate", dependencies: ["Logging", "Runtime", "Simulator"], path: "Tests/Simulate",
            exclude: ["CAMPAIGNS.md", "campaign.py"], swiftSettings: strict),
        .target(
            name: "ReferenceKafka", dependencies: ["MartletTesting", "TestSupport"], path: "Tests/ReferenceKafka",
            swiftSettings: strict),
        .testTarget(name: "TidyTests", swiftSettings: strict),
        tests("Files", []),
        tests("TLS", []),
        tests("EmbeddedStore", ["Bytes", "Files", "Metadata", "Simulator"]),
        tests("EtcdStore", ["Bytes", "Metadata", "Simulator"]),
        tests("EtcdGateway", ["EtcdStore", "HTTPClient", "MartletTesting", "Metadata", "Runtime", "TextFormats"]),
        tests("HTTPClient", ["HTTPServer", "Runtime"]),
        tests("TextFormats", []),
        tests("SASL", ["TextFormats"]),
        tests("AvroSchemas", ["Bytes", "Schemas", "TextFormats"], exclude: ["Tables"]),
        tests("ProtobufSchemas", ["Schemas", "TextFormats"], exclude: ["Tables"]),
        tests("JSONSchemas", ["Schemas", "TextFormats"], exclude: ["Tables"]),
        tests("Collections", []),
        tests("Configuration", []),
        tests("Runtime", ["Bytes", "CAllocations", "CThreadSanitizer"]),
        tests("HTTPServer", ["Runtime"]),
        tests("Metadata", ["Bytes"]),
        tests(
            "Partitions",
            [
                "Bytes", "Configuration", "DiskScheduler", "Files", "LogStorage", "Metadata", "Records", "Replication",
                "Runtime",
            ]),
        tests("Mirroring", ["Bytes", "KafkaProtocol", "Metadata", "Records"]),
        tests("Quotas", ["Metadata"]),
        tests("Coordination", ["Bytes", "KafkaProtocol"]),
        .target(
            name: "Transcripts", dependencies: ["Bytes", "Coordination", "KafkaProtocol"], path: "Tests/Transcripts",
            exclude: ["README.md"], swiftSettings: strict),
        tests("LogStorage", ["Bytes", "Files", "Records", "Simulator"]),
        tests("Replication", ["Bytes", "Records", "Simulator"]),
        tests(
            "GroupCoordinator",
            [
                "Bytes", "Collections", "Configuration", "Coordination", "KafkaProtocol", "KafkaProtocolMore",
                "Metadata", "Re2Patterns", "Transcripts",
            ], exclude: ["README.md", "Stories"]),
        tests(
            "TransactionCoordinator", ["Bytes", "Coordination", "KafkaProtocol", "Transcripts"], exclude: ["Stories"]),
        tests("Records", ["Bytes", "CAllocations", "CSystem"], resources: [.copy("Interop")]),
        .target(name: "CAllocations", path: "Tests/CAllocations"),
        .target(name: "CThreadSanitizer", path: "Tests/CThreadSanitizer"),
        .target(
            name: "MessageCodecs", dependencies: ["Bytes", "KafkaProtocol", "KafkaProtocolMore"],
            path: "Tests/MessageCodecs", swiftSettings: strict),
        tests("MessageGenerator", []),
        tests("KafkaProtocol", ["Bytes", "CAllocations"]),
        tests(
            "KafkaProtocolMore",
            ["Bytes", "KafkaProtocol", "MessageCodecs", "MessageGenerator", "CAllocations"],
            resources: [.copy("Resources/vectors.txt")]),
        tests(
            "Controller",
            ["Bytes", "Configuration", "KafkaProtocol", "KafkaProtocolMore", "Metadata", "Mirroring", "Simulator"]),
    ],
    swiftLanguageModes: [.v6]
)

// The sources in Fuzz are a program that links only with libFuzzer, which contains the main function, or else a part of its tests;
// see Fuzz/README.md.
let fuzzed: [Target.Dependency] = [
    "Bytes", "Configuration", "EmbeddedStore", "EtcdGateway", "EtcdStore", "Files", "HTTPClient", "KafkaProtocol",
    "LogStorage", "MessageCodecs", "Metadata", "Records", "SASL", "TLS", "TextFormats",
]
if Context.environment["MARTLET_FUZZ"] != nil {
    package.targets.append(
        .executableTarget(name: "Fuzz", dependencies: fuzzed, path: "Fuzz/Sources", swiftSettings: strict))
} else {
    package.targets.append(
        .testTarget(
            name: "FuzzTests", dependencies: fuzzed + ["TestSupport"], path: "Fuzz",
            exclude: ["README.md", "Sources/Entry.swift", "corpus", "found", "run", "seed.py"],
            sources: ["Sources", "Tests"], swiftSettings: strict))
}
