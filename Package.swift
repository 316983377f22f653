// swift-tools-version: 6.2
import PackageDescription

// The targets come first, from the lowest layer up. docs/internals/ARCHITECTURE.md has a diagram of the layers.
// Each target names its folder and the targets that it may import. The functions that make them are at the end.

/// The Makefile sets this for the builds that have tests: `development`, `simulators`, `fuzz`, `address` and `thread`.
/// It is nil for a release, for a plain `swift build`, and in a package that depends on this one.
let variant = Context.environment["MARTLET_BUILD"]
/// A library is linked where it is first named, and libssl has to come before libcrypto.
let openSSL = [":libssl.a", ":libcrypto.a"]
/// For the libraries of other packages: their async functions run where the caller does, and their API has no type of an
/// inner module.
let productSettings: [SwiftSetting] = [
    .enableUpcomingFeature("NonisolatedNonsendingByDefault"), .enableUpcomingFeature("InternalImportsByDefault"),
]
/// Lets the tests of MartletStreams turn on a `PlantedStreamBug`. No release and no other package has it.
let plantedStreamBugs: [SwiftSetting] = variant == nil ? [] : [.define("PLANTED_STREAM_BUGS")]

// MARK: - Targets

/// C code and C libraries.
let systemTargets: [Target] = [
    cLibrary("System/CMartletSystem"),
    cLibrary("System/CMartletLinux"),
    systemLibrary("System/CZlib"),
    systemLibrary("System/CZstd"),
    systemLibrary("System/CLz4"),
    systemLibrary("System/CSnappy"),
    systemLibrary("System/COpenSSL"),
    systemLibrary("System/CExpat"),
    systemLibrary("System/CYaml"),
    systemLibrary("System/CSQLite"),
    cLibrary("System/CProgram"),
    cLibrary("System/CProgramInfo"),
    cLibrary("System/CMicrohttpd", ["CMartletSystem"]),
    cLibrary("System/CCurl", ["CMartletSystem"]),
    cLibrary("System/CKerberos", ["CMartletSystem"]),
    cLibrary("System/CRe2", links: [":libre2.a", "stdc++"]),
    cLibrary("System/CProtobuf", links: [":libprotobuf.a", "stdc++"], exclude: ["built_in_files.py"]),
]

/// Libraries that know nothing of Kafka.
let supportTargets: [Target] = [
    library("Support/Bytes", development: .speed),
    tests("Support/Bytes"),
    library("Support/Clocks", development: .speed),
    tests("Support/Clocks", ["Bytes"]),
    library("Support/MartletCollections", development: .speed),
    tests("Support/MartletCollections"),
    library("Support/MartletLogging", ["CMartletLinux", "Clocks", "TextFormats"]),
    tests("Support/MartletLogging"),
    library("Support/MartletMetrics"),
    tests("Support/MartletMetrics"),
    library("Support/TextFormats", development: .speed),
    tests("Support/TextFormats"),
    library("Support/YAML", ["CYaml"], links: [":libyaml.a"], release: .unoptimized),
    tests("Support/YAML"),
    library("Support/PlainText", ["TextFormats"]),
    library("Support/RegularExpressions", ["CRe2"]),
    library("Support/Cryptography", ["COpenSSL"], links: openSSL),
    library("Support/BugInjection", settings: variant == nil ? [] : [.define("SMALL_THRESHOLDS")]),
    library("Support/Files", ["Bytes", "CMartletLinux"], development: .speed),
    tests("Support/Files", ["Bytes", "SimulatedDisk"]),
    library("Support/Networking", ["Bytes", "Clocks"]),
    library("Support/POSIXEventLoop", ["Bytes", "MartletCollections", "Networking"], release: .speedInOtherPackages),
    library("Support/Runtime", ["Bytes", "CMartletLinux", "MartletCollections", "Networking"]),
    tests("Support/Runtime", ["Bytes", "CAllocations", "CThreadSanitizer"]),
    library("Support/TLS", ["Bytes", "COpenSSL", "Networking", "PlainText"], links: openSSL),
    tests("Support/TLS", ["CertificatePrincipals", "Runtime"]),
    library("Support/CertificatePrincipals", ["RegularExpressions", "TLS"]),
    library("Support/HTTPServer", ["CMicrohttpd", "MartletLogging", "Runtime"], release: .size),
    tests("Support/HTTPServer", ["Runtime"]),
    library("Support/HTTPClient", ["CCurl", "Networking", "TextFormats"], release: .unoptimized),
    tests("Support/HTTPClient", ["HTTPServer", "Runtime"]),
    library("Support/ObjectStorage", ["TextFormats"], release: .unoptimized),
    tests("Support/ObjectStorage", ["BucketModels", "Bytes", "ModelSupport"]),
    library(
        "Support/ObjectStoreGateway",
        ["CExpat", "Cryptography", "Files", "HTTPClient", "ObjectStorage", "PlainText", "Runtime", "TextFormats"],
        links: [":libexpat.a"], release: .unoptimized),
    tests(
        "Support/ObjectStoreGateway",
        [
            "BucketModels", "Bytes", "Cryptography", "Files", "HTTPClient", "ModelSupport", "ObjectStorage", "Runtime",
            "SimulatedDisk",
        ]),
]

/// Kafka's protocol and record format.
let wireTargets: [Target] = [
    library("Wire/KafkaProtocol", ["Bytes"], development: .speed),
    tests("Wire/KafkaProtocol", ["Bytes", "CAllocations"]),
    library("Wire/ClientMessages", ["Bytes", "KafkaProtocol"], release: .size),
    library("Wire/KafkaMessages", ["Bytes", "ClientMessages", "KafkaProtocol"], release: .size),
    tests(
        "Wire/KafkaMessages", ["Bytes", "CAllocations", "KafkaProtocol", "MessageCodecs", "MessageGenerator"],
        resources: [.copy("Resources/vectors.txt")]),
    library(
        "Wire/Records", ["Bytes", "CLz4", "CMartletSystem", "CSnappy", "CZlib", "CZstd", "Clocks"],
        links: [":libzstd.a", ":liblz4.a", ":libsnappy.a", ":libz.a", "stdc++"], development: .speed),
    tests("Wire/Records", ["Bytes", "CAllocations", "CMartletSystem"], resources: [.copy("Interop")]),
    library("Wire/SASL", ["Clocks", "Cryptography", "TextFormats"], release: .size),
    tests("Wire/SASL", ["TextFormats"]),
    library("Wire/Kerberos", ["CKerberos", "Clocks", "Networking", "SASL"]),
    library("Wire/KerberosPrincipals", ["RegularExpressions", "SASL"]),
    tests("Wire/KerberosPrincipals", ["SASL"]),
]

/// Logs and their replication.
let storageTargets: [Target] = [
    library("Storage/WriteAheadLog", ["BugInjection", "Bytes", "Files", "Records"]),
    tests("Storage/WriteAheadLog", ["Bytes", "Files", "SimulatedDisk"]),
    library(
        "Storage/LogStorage",
        ["BugInjection", "Bytes", "Clocks", "Files", "MartletCollections", "Records", "WriteAheadLog"]),
    tests(
        "Storage/LogStorage",
        ["BugInjection", "Bytes", "Files", "LogModels", "ModelSupport", "Records", "SimulatedDisk", "WriteAheadLog"]),
    library(
        "Storage/DiskScheduler",
        [
            "BugInjection", "Bytes", "Files", "LogStorage", "MartletCollections", "MartletLogging", "MartletMetrics",
            "Runtime", "WriteAheadLog",
        ]),
    tests(
        "Storage/DiskScheduler", ["Bytes", "Files", "LogModels", "LogStorage", "Records", "Runtime", "SimulatedDisk"]),
    library(
        "Storage/Replication", ["BugInjection", "Bytes", "Clocks", "LogStorage", "MartletCollections"]),
    tests("Storage/Replication", ["Bytes", "ModelSupport", "PartitionModels", "Records"]),
    library(
        "Storage/Partitions",
        [
            "BugInjection", "Bytes", "DiskScheduler", "Files", "KafkaProtocol", "LogStorage", "MartletCollections",
            "MartletConfiguration", "MartletLogging", "Metadata", "Quotas", "Records", "Replication", "Runtime",
        ]),
    tests(
        "Storage/Partitions",
        [
            "BrokerCore", "Bytes", "DiskScheduler", "Files", "KafkaProtocol", "LogStorage", "MartletConfiguration",
            "Metadata", "Records", "Replication", "Runtime", "SimulatedDisk",
        ]),
]

/// Settings, metadata, the controller, and where the metadata is stored.
let clusterTargets: [Target] = [
    library(
        "Cluster/MartletConfiguration", ["Cryptography", "RegularExpressions", "SASL", "TextFormats"],
        release: .unoptimized),
    tests("Cluster/MartletConfiguration", ["SASL", "TextFormats"]),
    library(
        "Cluster/Metadata",
        ["Bytes", "Clocks", "Cryptography", "MartletCollections", "MartletConfiguration", "SASL", "TextFormats"],
        release: .size),
    tests("Cluster/Metadata", ["Bytes", "Clocks", "MartletCollections", "MartletConfiguration", "SASL"]),
    library(
        "Cluster/Controller",
        [
            "Authorization", "BugInjection", "Bytes", "Clocks", "KafkaMessages", "KafkaProtocol", "MartletCollections",
            "MartletConfiguration", "Metadata", "Networking", "RegularExpressions", "SASL",
        ], release: .size),
    tests(
        "Cluster/Controller",
        [
            "Authorization", "Bytes", "Clocks", "KafkaMessages", "KafkaProtocol", "MartletCollections",
            "MartletConfiguration", "Metadata", "MirrorController", "Mirroring",
        ]),
    library("Cluster/BrokerHealth", ["BugInjection", "Bytes", "Clocks", "Metadata"], release: .size),
    tests("Cluster/BrokerHealth", ["Bytes", "Clocks", "Metadata"]),
    library("Cluster/RestartSafety", ["KafkaMessages", "PlainText"], release: .size),
    tests("Cluster/RestartSafety", ["KafkaMessages"]),
    library(
        "Cluster/EmbeddedStore", ["BugInjection", "Bytes", "CMartletSystem", "Clocks", "Files", "Metadata"],
        release: .size),
    tests(
        "Cluster/EmbeddedStore", ["Bytes", "EmbeddedStoreModels", "Files", "Metadata", "ModelSupport", "SimulatedDisk"]),
    library(
        "Cluster/EtcdStore",
        ["BugInjection", "Bytes", "CMartletSystem", "Clocks", "Files", "MartletCollections", "Metadata", "SASL"],
        release: .size),
    tests("Cluster/EtcdStore", ["Bytes", "EtcdModels", "Files", "Metadata", "ModelSupport", "Runtime", "SASL"]),
    library("Cluster/EtcdGateway", ["EtcdStore", "HTTPClient", "Runtime", "TextFormats"], release: .unoptimized),
    tests("Cluster/EtcdGateway", ["EtcdStore", "HTTPClient", "Metadata", "RealEtcd", "Runtime", "TextFormats"]),
    library(
        "Cluster/ControlPlane",
        [
            "Authorization", "BrokerCore", "BrokerHealth", "BugInjection", "Bytes", "Controller", "EmbeddedStore",
            "EtcdGateway",
            "EtcdStore", "Files", "KafkaConnections", "KafkaMessages", "KafkaProtocol", "LogStorage",
            "MartletCollections", "MartletConfiguration", "MartletLogging", "MartletMetrics", "Metadata", "Partitions",
            "Quotas", "Replication", "RestartSafety", "Runtime", "SASL", "TLS", "TextFormats",
        ], release: .size),
]

/// The broker.
let serverTargets: [Target] = [
    library(
        "Server/Authorization", ["Bytes", "KafkaMessages", "KafkaProtocol", "Metadata", "Networking"]),
    library("Server/Quotas", ["Bytes", "Metadata", "Networking"]),
    tests("Server/Quotas", ["Bytes", "Metadata"]),
    library("Server/Coordination", ["Bytes", "Clocks", "KafkaProtocol", "MartletCollections"]),
    tests("Server/Coordination", ["Bytes", "KafkaProtocol"]),
    library(
        "Server/BrokerCore",
        [
            "Authorization", "BugInjection", "Bytes", "CertificatePrincipals", "Controller", "Coordination",
            "Cryptography", "DiskScheduler", "EtcdGateway", "EtcdStore", "Files", "HTTPClient", "HTTPServer",
            "KafkaConnections", "KafkaMessages", "KafkaProtocol", "Kerberos", "KerberosPrincipals", "LogStorage",
            "MartletCollections", "MartletConfiguration", "MartletLogging", "MartletMetrics", "Metadata",
            "ObjectStorage", "Partitions", "Quotas", "Records", "Replication", "Runtime", "SASL", "TLS", "TextFormats",
        ]),
    library(
        "Server/Broker",
        [
            "BalancerService", "BrokerCore", "Bytes", "ConsoleService", "ControlPlane", "DiskScheduler",
            "EmbeddedStore", "EtcdGateway", "EtcdStore", "Files", "GroupService", "HTTPServer", "LagHistoryService",
            "LogStorage", "MartletConfiguration", "MartletLogging", "MartletMetrics", "Metadata", "MirrorService",
            "Partitions", "RegistryService", "RemoteService", "Replication", "Runtime", "SASL", "SchemaRegistry",
            "ScrubberService", "ShareService", "TLS", "TelemetryService", "TextFormats", "TransactionService",
        ], release: .unoptimized),
    tests(
        "Server/Broker",
        [
            "BrokerCore", "Bytes", "ControlPlane", "Controller", "EtcdModels", "EtcdStore", "Files", "GroupService",
            "HTTPServer", "KafkaConnections", "KafkaMessages", "KafkaProtocol", "LogModels", "LogStorage",
            "MartletConfiguration", "MartletLogging", "MartletTesting", "Metadata", "Mirroring", "ModelSupport",
            "Partitions", "Quotas", "RealEtcd", "Records", "Replication", "Runtime", "SchemaRegistry", "ScriptedLinks",
            "SimulatedDisk", "Simulator",
        ]),
]

/// What the broker offers besides Produce and Fetch.
let featuresTargets: [Target] = [
    library("Features/Console/OpenIDConnect", ["Clocks", "Cryptography", "TextFormats"], release: .unoptimized),
    tests("Features/Console/OpenIDConnect", ["Clocks", "TextFormats"]),
    cLibrary("Features/Console/CConsoleFiles", exclude: ["openapi.json", "web"]),
    library(
        "Features/Console/ConsoleService",
        [
            "AdminCore", "Authorization", "BrokerCore", "Bytes", "CConsoleFiles", "Controller", "Cryptography",
            "FilterLanguage", "HTTPClient", "HTTPServer", "KafkaClientCore", "KafkaConnections", "KafkaMessages",
            "KafkaProtocol", "MartletCollections", "MartletConfiguration", "MartletLogging", "Metadata", "Mirroring",
            "OpenIDConnect", "PlainText", "Records", "RegistryProtocol", "RegistryService", "Runtime", "SASL",
            "SchemaClient", "SchemaCore", "SchemaRegistry", "ServerAdmin", "TextFormats", "TopicRecords",
        ], release: .size),
    tests("Features/Console/ConsoleService", ["Bytes", "HTTPServer", "Metadata", "TextFormats", "TopicRecords"]),
    library(
        "Features/Groups/GroupCoordinator",
        [
            "BugInjection", "Bytes", "Clocks", "Coordination", "KafkaMessages", "KafkaProtocol", "LagHistory",
            "MartletCollections", "MartletConfiguration", "Metadata", "Quotas", "TextFormats",
        ], release: .size),
    tests(
        "Features/Groups/GroupCoordinator",
        [
            "Bytes", "Coordination", "GroupService", "KafkaMessages", "KafkaProtocol", "MartletCollections", "Metadata",
            "Transcripts",
        ], exclude: ["README.md", "Stories"]),
    library(
        "Features/Groups/GroupService",
        [
            "Authorization", "BrokerCore", "Bytes", "Controller", "Coordination", "GroupCoordinator", "KafkaMessages",
            "KafkaProtocol", "LogStorage", "MartletConfiguration", "MartletLogging", "MartletMetrics", "Metadata",
            "Partitions", "RegularExpressions", "Replication", "Runtime",
        ]),
    library("Features/LagHistory/LagHistory", ["Bytes"], release: .size),
    tests("Features/LagHistory/LagHistory", ["Bytes"]),
    library(
        "Features/LagHistory/LagHistoryService",
        [
            "Authorization", "BrokerCore", "Bytes", "Coordination", "GroupCoordinator", "GroupService", "KafkaMessages",
            "KafkaProtocol", "LagHistory", "LogStorage", "MartletConfiguration", "Metadata", "Partitions",
            "Replication", "Runtime",
        ], release: .size),
    library(
        "Features/Shares/ShareDelivery",
        [
            "BugInjection", "Bytes", "Clocks", "KafkaMessages", "KafkaProtocol", "MartletCollections",
            "MartletConfiguration", "Records", "TextFormats",
        ]),
    library(
        "Features/Shares/ShareService",
        [
            "Authorization", "BrokerCore", "BugInjection", "Bytes", "Controller", "Coordination", "GroupCoordinator",
            "GroupService", "KafkaMessages", "KafkaProtocol", "LogStorage", "MartletCollections",
            "MartletConfiguration", "MartletLogging", "MartletMetrics", "Metadata", "Partitions", "Quotas", "Records",
            "Replication", "Runtime", "ShareDelivery", "TextFormats",
        ]),
    tests(
        "Features/Shares/ShareDelivery",
        ["Bytes", "DeferralModels", "KafkaMessages", "KafkaProtocol", "ModelSupport", "Records"]),
    library(
        "Features/Transactions/TransactionCoordinator",
        [
            "BugInjection", "Bytes", "Clocks", "Coordination", "KafkaMessages", "KafkaProtocol", "MartletCollections",
            "MartletConfiguration", "Quotas",
        ]),
    tests(
        "Features/Transactions/TransactionCoordinator", ["Bytes", "Coordination", "KafkaProtocol", "Transcripts"],
        exclude: ["Stories"]),
    library(
        "Features/Transactions/TransactionService",
        [
            "Authorization", "BrokerCore", "BugInjection", "Bytes", "Controller", "Coordination", "GroupCoordinator",
            "GroupService", "KafkaMessages", "KafkaProtocol", "LogStorage", "MartletCollections", "MartletLogging",
            "MartletMetrics", "Metadata", "Partitions", "Records", "RegularExpressions", "Replication", "Runtime",
            "TransactionCoordinator",
        ]),
    library(
        "Features/Mirrors/Mirroring",
        ["Bytes", "Clocks", "KafkaMessages", "KafkaProtocol", "MartletConfiguration", "Metadata", "Records"],
        release: .size),
    tests("Features/Mirrors/Mirroring", ["Bytes", "KafkaMessages", "KafkaProtocol", "Records"]),
    library(
        "Features/Mirrors/MirrorController",
        [
            "Authorization", "BugInjection", "Bytes", "Controller", "KafkaMessages", "KafkaProtocol",
            "MartletCollections", "MartletConfiguration", "Metadata", "Mirroring", "SASL",
        ], release: .size),
    library(
        "Features/Mirrors/MirrorService",
        [
            "AdminCore", "Authorization", "BrokerCore", "BugInjection", "Bytes", "Controller", "Coordination", "Files",
            "GroupCoordinator", "GroupService", "HTTPClient", "KafkaClientCore", "KafkaConnections", "KafkaMessages",
            "KafkaProtocol", "LogStorage", "MartletCollections", "MartletConfiguration", "MartletLogging",
            "MartletMetrics", "Metadata", "MirrorController", "Mirroring", "Partitions", "Records", "RegistryProtocol",
            "RegistryService", "Replication", "Runtime", "SASL", "SchemaRegistry", "ServerAdmin", "ShareService",
            "TextFormats",
        ], release: .unoptimized),
    library(
        "Features/Remote/RemoteStorage",
        [
            "BugInjection", "Bytes", "Clocks", "Controller", "KafkaMessages", "KafkaProtocol", "LogStorage",
            "MartletCollections", "MartletConfiguration",
            "Metadata", "ObjectStorage", "PlainText", "Records",
        ], release: .size),
    tests(
        "Features/Remote/RemoteStorage",
        [
            "BucketModels", "Bytes", "Clocks", "Controller", "LogModels", "LogStorage", "MartletCollections",
            "MartletConfiguration", "Metadata", "ModelSupport", "ObjectStorage", "Records",
        ]),
    library(
        "Features/Remote/RemoteService",
        [
            "Authorization", "BrokerCore", "Bytes", "Controller", "Coordination", "GroupCoordinator", "GroupService",
            "KafkaConnections", "KafkaMessages", "KafkaProtocol",
            "LogStorage", "MartletCollections", "MartletConfiguration", "MartletLogging", "MartletMetrics", "Metadata",
            "ObjectStorage", "ObjectStoreGateway", "Partitions", "PlainText", "RemoteStorage", "Replication", "Runtime",
            "TransactionCoordinator", "TransactionService",
        ], release: .unoptimized),
    library("Features/Balancer/Balancing", ["BugInjection", "Bytes", "PlainText"], release: .size),
    tests("Features/Balancer/Balancing", ["Bytes"]),
    library(
        "Features/Balancer/BalancerService",
        [
            "Authorization", "Balancing", "BrokerCore", "Bytes", "Controller", "KafkaConnections", "KafkaMessages",
            "KafkaProtocol", "LogStorage", "MartletConfiguration", "MartletLogging", "Metadata", "Partitions",
            "Runtime",
        ], release: .size),
    library(
        "Features/Scrubber/Scrubbing", ["BugInjection", "Bytes", "Clocks", "KafkaMessages", "LogStorage"],
        release: .size),
    tests("Features/Scrubber/Scrubbing", ["Bytes", "LogStorage"]),
    library(
        "Features/Scrubber/ScrubberService",
        [
            "Authorization", "BrokerCore", "BugInjection", "Bytes", "Controller", "Files", "KafkaConnections",
            "KafkaMessages", "KafkaProtocol", "LogStorage", "MartletCollections", "MartletConfiguration",
            "MartletLogging", "MartletMetrics", "Metadata", "Partitions", "Replication", "Runtime", "Scrubbing",
        ], release: .size),
    library("Features/Telemetry/OTLPMetrics", ["Bytes"], release: .size),
    library(
        "Features/Telemetry/ClientTelemetry",
        [
            "Bytes", "Clocks", "KafkaMessages", "KafkaProtocol", "MartletConfiguration", "OTLPMetrics", "Records",
            "RegularExpressions",
        ], release: .size),
    tests(
        "Features/Telemetry/ClientTelemetry",
        ["AdminCore", "Bytes", "KafkaMessages", "KafkaProtocol", "Records", "ServerAdmin"]),
    library(
        "Features/Telemetry/TelemetryService",
        [
            "Authorization", "BrokerCore", "Bytes", "ClientTelemetry", "Controller", "KafkaMessages", "KafkaProtocol",
            "MartletConfiguration", "MartletLogging", "MartletMetrics", "Metadata", "Runtime",
        ], release: .size),
    library("Features/Registry/SchemaCore", ["TextFormats"]),
    library("Features/Registry/AvroSchemas", ["SchemaCore", "TextFormats"], release: .size),
    tests("Features/Registry/AvroSchemas", ["Bytes", "SchemaCore", "TextFormats"], exclude: ["Tables"]),
    library(
        "Features/Registry/ProtobufSchemas", ["CProtobuf", "MartletCollections", "SchemaCore", "TextFormats"],
        release: .size),
    tests("Features/Registry/ProtobufSchemas", ["SchemaCore", "TextFormats"], exclude: ["Tables"]),
    library(
        "Features/Registry/JSONSchemas", ["RegularExpressions", "SchemaCore", "TextFormats"],
        release: .size),
    tests("Features/Registry/JSONSchemas", ["SchemaCore", "TextFormats"], exclude: ["Tables"]),
    library(
        "Features/Registry/RegistryProtocol", ["Bytes", "Cryptography", "Records", "SchemaCore", "TextFormats"],
        release: .size),
    library(
        "Features/Registry/SchemaRegistry",
        [
            "AvroSchemas", "Bytes", "JSONSchemas", "MartletCollections", "MartletConfiguration", "ProtobufSchemas",
            "Records", "RegistryProtocol", "SchemaCore", "TextFormats",
        ], release: .size),
    library(
        "Features/Registry/RegistryService",
        [
            "Authorization", "BrokerCore", "Bytes", "Files", "HTTPServer", "KafkaConnections", "KafkaMessages",
            "KafkaProtocol", "LogStorage", "MartletCollections", "MartletConfiguration", "MartletLogging",
            "MartletMetrics", "Metadata", "Partitions", "Records", "RegistryProtocol", "Replication", "Runtime", "SASL",
            "SchemaCore", "SchemaRegistry",
        ], release: .size),
]

/// The client of Swift programs, of the commands and of mirrors.
let clientTargets: [Target] = [
    library(
        "Client/KafkaConnections",
        [
            "Bytes", "ClientMessages", "Cryptography", "HTTPClient", "KafkaProtocol", "Kerberos", "MartletCollections",
            "Networking", "PlainText", "SASL", "TLS", "TextFormats",
        ]),
    tests("Client/KafkaConnections", ["Bytes", "KafkaProtocol", "Runtime"]),
    library(
        "Client/KafkaClientCore",
        [
            "Bytes", "CZlib", "ClientMessages", "KafkaConnections", "KafkaProtocol", "MartletCollections", "Networking",
            "Records",
        ], release: .speedInOtherPackages),
    tests(
        "Client/KafkaClientCore",
        [
            "AdminCore", "Bytes", "ConsoleService", "KafkaConnections", "KafkaMessages", "KafkaProtocol",
            "MartletClient", "MartletStreams", "Metadata", "MirrorTools", "Mirroring", "Records", "ReferenceKafka",
            "Runtime", "ScriptedLinks", "ShareDelivery", "TopicRecords",
        ]),
    library(
        "Client/AdminCore",
        [
            "Bytes", "KafkaClientCore", "KafkaConnections", "KafkaMessages", "KafkaProtocol", "Networking", "PlainText",
            "TextFormats",
        ], release: .size),
    library(
        "Client/ServerAdmin",
        [
            "AdminCore", "Authorization", "Balancing", "Bytes", "ClientTelemetry", "Cryptography", "KafkaClientCore",
            "KafkaConnections", "KafkaMessages", "KafkaProtocol", "MartletConfiguration", "Metadata", "Mirroring",
            "PlainText", "RestartSafety", "Runtime", "SASL", "Scrubbing", "TextFormats",
        ], release: .size),
    library(
        "Client/Declarations",
        ["Authorization", "Bytes", "MartletConfiguration", "Metadata", "Networking", "RegistryProtocol"],
        release: .unoptimized),
    tests("Client/Declarations", ["Authorization", "Bytes", "Metadata"]),
    library(
        "Client/MartletClient",
        [
            "Bytes", "ClientMessages", "KafkaClientCore", "KafkaConnections", "KafkaProtocol", "MartletCollections",
            "Networking", "POSIXEventLoop", "PlainText", "Records", "SASL", "TextFormats",
        ], release: .speedInOtherPackages, settings: productSettings),
    tests(
        "Client/MartletClient",
        ["Bytes", "KafkaClientCore", "KafkaProtocol", "MartletAdmin", "MartletSchemas", "MartletTesting", "Networking"]),
    library(
        "Client/MartletAdmin", ["AdminCore", "Bytes", "KafkaClientCore", "KafkaProtocol", "MartletClient"],
        release: .speedInOtherPackages, settings: productSettings),
    library(
        "Client/MartletSchemas",
        [
            "AvroSchemas", "HTTPClient", "JSONSchemas", "KafkaClientCore", "KafkaConnections", "MartletClient",
            "Networking", "RegistryProtocol", "SASL", "SchemaClient", "SchemaCore", "TextFormats",
        ], release: .speedInOtherPackages, settings: productSettings),
    library(
        "Client/MartletStreams",
        ["CSQLite", "Clocks", "KafkaClientCore", "MartletAdmin", "MartletClient", "MartletCollections", "Records"],
        links: [":libsqlite3.a", "m"], release: .speedAcrossModules,
        settings: productSettings + plantedStreamBugs),
    tests(
        "Client/MartletStreams", ["Bytes", "MartletAdmin", "MartletClient", "MartletTesting"],
        settings: plantedStreamBugs),
    library(
        "Client/SchemaClient",
        [
            "Bytes", "HTTPClient", "KafkaConnections", "Networking", "PlainText", "RegistryProtocol", "SASL",
            "SchemaCore", "TLS", "TextFormats",
        ], release: .unoptimized),
    library(
        "Client/FilterLanguage",
        ["CMartletLinux", "Clocks", "PlainText", "Records", "RegularExpressions", "TextFormats"]),
    tests("Client/FilterLanguage", ["Bytes", "Records"]),
    library(
        "Client/TopicRecords",
        [
            "AdminCore", "AvroSchemas", "Bytes", "FilterLanguage", "KafkaClientCore", "KafkaConnections",
            "KafkaMessages", "KafkaProtocol", "PlainText", "ProtobufSchemas", "Records", "RegistryProtocol", "Runtime",
            "SchemaClient", "SchemaCore", "SchemaRegistry", "TextFormats",
        ]),
    tests("Client/TopicRecords", ["Bytes", "KafkaClientCore"]),
    library(
        "Client/MirrorTools",
        [
            "AdminCore", "Bytes", "KafkaClientCore", "KafkaConnections", "KafkaMessages", "KafkaProtocol",
            "MartletConfiguration", "Metadata", "Mirroring", "PlainText", "Records", "Runtime", "ServerAdmin",
            "TextFormats",
        ], release: .size),
    library(
        "Client/Benchmarking",
        ["AdminCore", "Bytes", "KafkaClientCore", "KafkaProtocol", "PlainText", "Runtime", "TextFormats"]),
]

/// The `martlet` executable, and the libraries that only it uses.
let cliTargets: [Target] = [
    library("CLI/ArgumentParsing", ["PlainText"], release: .unoptimized),
    tests("CLI/ArgumentParsing"),
    library(
        "CLI/DeclarationFiles",
        [
            "AdminCore", "ArgumentParsing", "Authorization", "Bytes", "Declarations", "KafkaClientCore", "Metadata",
            "RegistryProtocol", "YAML",
        ],
        release: .unoptimized),
    tests("CLI/DeclarationFiles", ["Authorization", "Bytes", "Declarations", "Metadata", "YAML"]),
    library(
        "CLI/CommandSession",
        [
            "AdminCore", "ArgumentParsing", "KafkaClientCore", "KafkaConnections", "KafkaProtocol", "Kerberos",
            "MartletConfiguration", "PlainText", "Runtime", "SASL", "TLS", "TextFormats",
        ], release: .unoptimized),
    library(
        "CLI/RecordStreams",
        [
            "AdminCore", "ArgumentParsing", "Bytes", "CommandSession", "KafkaClientCore", "KafkaMessages",
            "KafkaProtocol", "PlainText", "Records", "RegistryProtocol", "Runtime", "SchemaClient", "SchemaRegistry",
            "TextFormats", "TopicRecords",
        ]),
    library("CLI/KafkaToolSyntax", ["PlainText", "Records", "RegularExpressions", "TextFormats"], release: .size),
    library(
        "CLI/KafkaTools",
        [
            "AdminCore", "ArgumentParsing", "Authorization", "Bytes", "CommandSession", "KafkaClientCore",
            "KafkaMessages", "KafkaProtocol", "KafkaToolSyntax", "MartletLogging", "Metadata", "PlainText",
            "RecordStreams", "Records", "RegularExpressions", "Runtime", "SASL", "ServerAdmin", "ServerEnvironment",
            "TextFormats", "TopicRecords",
        ], release: .size),
    library(
        "CLI/OfflineTools",
        [
            "Authorization", "Broker", "Bytes", "Cryptography", "EtcdGateway", "EtcdStore", "Files", "HTTPClient",
            "LogStorage",
            "MartletCollections", "MartletConfiguration", "Metadata", "PlainText", "Runtime", "SASL", "TLS",
            "TextFormats",
        ], release: .unoptimized),
    tests("CLI/OfflineTools", ["EtcdGateway", "RealEtcd"]),
    library(
        "CLI/ServerEnvironment",
        ["Cryptography", "MartletConfiguration", "PlainText", "Runtime", "SASL", "TextFormats"], release: .unoptimized),
    tests("CLI/ServerEnvironment", ["MartletConfiguration", "PlainText", "SASL"]),
    library(
        "CLI/Diagnostics",
        [
            "AdminCore", "Broker", "BrokerCore", "Bytes", "CProgramInfo", "EtcdGateway", "EtcdStore", "Files",
            "HTTPClient", "KafkaClientCore", "KafkaConnections", "KafkaMessages", "KafkaProtocol", "Kerberos",
            "KerberosPrincipals", "LogStorage", "MartletConfiguration", "Metadata", "MirrorTools", "Mirroring",
            "OfflineTools", "PlainText", "Records", "Runtime", "SASL", "ServerAdmin", "ServerEnvironment", "TLS",
            "TextFormats",
        ], release: .unoptimized),
    library(
        "CLI/MartletCommands",
        [
            "AdminCore", "ArgumentParsing", "Authorization", "Benchmarking", "Broker", "BrokerCore", "Bytes",
            "CProgramInfo", "CommandSession", "DeclarationFiles", "Declarations", "Diagnostics", "EtcdGateway",
            "EtcdStore", "Files", "FilterLanguage", "HTTPClient", "KafkaClientCore", "KafkaConnections",
            "KafkaMessages", "KafkaProtocol", "KafkaTools", "LogStorage", "MartletConfiguration", "MartletLogging",
            "Metadata", "MirrorTools", "Mirroring", "Networking", "ObjectStorage", "ObjectStoreGateway", "OfflineTools",
            "PlainText", "ProtobufSchemas", "RecordStreams", "Records", "RegistryProtocol", "RegularExpressions",
            "RemoteService", "RemoteStorage", "Runtime", "SASL", "SchemaClient", "SchemaCore", "SchemaRegistry",
            "ServerAdmin", "ServerEnvironment", "TLS", "TextFormats", "TopicRecords", "YAML",
        ], release: .unoptimized),
    executable(
        "Sources/CLI/martlet", ["CProgram", "MartletCommands"] + (variant == "thread" ? ["CThreadSanitizer"] : []),
        exclude: ["README.md"], containsRuntime: variant == "development"),
    tests(
        "CLI/MartletCommands",
        [
            "AdminCore", "ArgumentParsing", "Benchmarking", "Bytes", "CommandSession", "Diagnostics", "KafkaClientCore",
            "KafkaConnections", "KafkaProtocol", "MartletConfiguration", "MartletTesting", "Metadata", "PlainText",
            "RecordStreams", "ReferenceKafka", "Runtime", "ServerAdmin", "ServerEnvironment", "TopicRecords",
        ]),
]

/// For the tests of this package and of others.
let testingTargets: [Target] = [
    library(
        "Testing/MartletTesting", ["Broker", "Files", "MartletClient", "MartletConfiguration"],
        release: .speedInOtherPackages, settings: productSettings)
]

/// Programs for those who work on Martlet.
let toolTargets: [Target] = [
    executable("Tools/MessageGenerator", exclude: ["README.md"]),
    tests("Tools/MessageGenerator"),
    executable("Tools/ClientExerciser", ["MartletClient", "MartletSchemas", "MartletStreams"]),
    executable(
        "Tools/PlantedBugs", ["BugInjection", "Files", "MartletLogging", "ModelSupport", "Simulator"],
        exclude: ["README.md"]),
    executable(
        "Tools/Simulate", ["EtcdModels", "MartletLogging", "ModelSupport", "Runtime", "Simulator"],
        exclude: ["CAMPAIGNS.md", "campaign.py"]),
]

/// What several test targets share, and the checks of the source code.
let testTargets: [Target] = [
    .target(name: "CMartletAllocations", path: "Tests/Support/CAllocations"),
    .target(name: "CMartletThreadSanitizer", path: "Tests/Support/CThreadSanitizer"),
    testSupport("Support/TestSupport", ["Bytes", "Clocks"]),
    testSupport("Support/SimulatedDisk", ["Bytes", "Files"], exclude: ["README.md"], development: .speed),
    testSupport("Support/MessageCodecs", ["Bytes", "KafkaMessages", "KafkaProtocol"]),
    testSupport("Support/RealEtcd", ["MartletTesting", "TestSupport"]),
    testSupport("Support/ReferenceKafka", ["MartletTesting", "TestSupport"]),
    testSupport("Support/ScriptedLinks", ["Bytes", "KafkaConnections", "Runtime"]),
    testSupport("Support/Transcripts", ["Bytes", "Clocks", "Coordination", "KafkaProtocol"], exclude: ["README.md"]),
    testSupport("Models/ModelSupport", ["BugInjection", "Bytes"]),
    testSupport(
        "Models/LogModels",
        ["Bytes", "Clocks", "Files", "LogStorage", "ModelSupport", "Records", "SimulatedDisk", "WriteAheadLog"]),
    testSupport(
        "Models/PartitionModels",
        [
            "Bytes", "Clocks", "DiskScheduler", "Files", "LogModels", "LogStorage", "ModelSupport", "Records",
            "Replication", "SimulatedDisk",
        ]),
    testSupport(
        "Models/EmbeddedStoreModels",
        ["Bytes", "Clocks", "EmbeddedStore", "Files", "Metadata", "ModelSupport", "SimulatedDisk"]),
    testSupport(
        "Models/EtcdModels",
        [
            "Bytes", "Controller", "EtcdStore", "KafkaMessages", "MartletConfiguration", "Metadata", "ModelSupport",
            "Runtime",
        ]),
    testSupport("Models/BucketModels", ["Bytes", "ModelSupport", "ObjectStorage", "Runtime"]),
    testSupport(
        "Models/DeferralModels",
        [
            "BugInjection", "Bytes", "Clocks", "KafkaMessages", "KafkaProtocol", "ModelSupport", "Records",
            "ShareDelivery",
        ]),
    testSupport(
        "Simulator",
        [
            "AdminCore", "Broker", "BrokerCore", "BucketModels", "BugInjection", "Bytes", "Coordination",
            "DeferralModels", "EmbeddedStore", "EmbeddedStoreModels", "EtcdModels", "EtcdStore", "Files",
            "KafkaClientCore", "KafkaConnections", "KafkaMessages", "KafkaProtocol", "LogModels", "LogStorage",
            "MartletConfiguration", "MartletLogging", "Metadata", "MirrorTools", "Mirroring", "ModelSupport",
            "ObjectStorage",
            "PartitionModels", "Records", "RemoteService", "RemoteStorage", "Replication", "Runtime", "SchemaRegistry",
            "ServerAdmin", "SimulatedDisk", "TopicRecords", "TransactionCoordinator",
        ], exclude: ["README.md"]),
    .testTarget(name: "TidyTests", swiftSettings: swiftSettings()),
]

/// The modules whose parsers are fuzzed.
let fuzzed: [String] = [
    "Bytes", "CertificatePrincipals", "DeclarationFiles", "Declarations", "EmbeddedStore", "EtcdGateway", "EtcdStore",
    "Files", "FilterLanguage", "HTTPClient", "KafkaProtocol", "KafkaToolSyntax", "KerberosPrincipals", "LagHistory",
    "LogStorage", "MartletConfiguration", "MessageCodecs", "Metadata", "Networking", "OTLPMetrics", "ObjectStorage",
    "OpenIDConnect", "Records", "RemoteStorage", "SASL", "SimulatedDisk", "TLS", "TextFormats", "WriteAheadLog", "YAML",
]

// MARK: - The package

let libraryProducts = ["MartletAdmin", "MartletClient", "MartletSchemas", "MartletStreams", "MartletTesting"]
let toolProducts = ["ClientExerciser", "MessageGenerator", "PlantedBugs", "Simulate"]

let package = Package(
    name: "martlet",
    products: [.executable(name: "martlet", targets: ["martlet"])]
        + libraryProducts.map { .library(name: $0, targets: [$0]) }
        + toolProducts.map { .executable(name: $0, targets: [moduleName($0)]) },
    targets: [
        systemTargets, supportTargets, wireTargets, storageTargets, clusterTargets, serverTargets, featuresTargets,
        clientTargets, cliTargets, testingTargets, toolTargets, testTargets, [fuzzTarget(fuzzed)],
    ].flatMap { $0 },
    swiftLanguageModes: [.v6]
)

// SwiftPM links all test targets into one program. So `make test-module` leaves the others out.
if let module = Context.environment["MARTLET_TESTED_MODULE"] {
    package.targets.removeAll { $0.isTest && $0.name != "\(module)Tests" }
}

// SwiftPM compiles a target again only if one of its direct dependencies has changed. But its code also depends on the layout
// of the types in their dependencies. So every indirect dependency becomes a direct one.
let targetsByName = Dictionary(uniqueKeysWithValues: package.targets.map { ($0.name, $0) })
var dependenciesByName: [String: Set<String>] = [:]

@MainActor func allDependencies(of name: String) -> Set<String> {
    if let known = dependenciesByName[name] { return known }
    var all: Set<String> = []
    for case .targetItem(let direct, _) in targetsByName[name]?.dependencies ?? [] {
        all.insert(direct)
        all.formUnion(allDependencies(of: direct))
    }
    dependenciesByName[name] = all
    return all
}

for target in package.targets where !target.dependencies.isEmpty {
    target.dependencies = allDependencies(of: target.name).sorted().map { .target(name: $0) }
}

// A package that depends on the client compiles it once and never edits it. These options shorten that debug build.
if variant == nil {
    let flags = [
        // One compiler for each module reads its declarations and its imports only once.
        "-whole-module-optimization", "-disable-batch-mode", "-num-threads", "2", "-no-emit-module-separately-wmo",
        // An editor still gets the index of the system modules that the package imports itself.
        "-index-ignore-system-modules",
        // The compiler does not check its own intermediate code.
        "-Xfrontend", "-sil-verify-none", "-Xfrontend", "-disable-llvm-verify",
    ]
    for name in allDependencies(of: "MartletClient").union(["MartletClient"]) {
        targetsByName[name]?.swiftSettings?.append(.unsafeFlags(flags, .when(configuration: .debug)))
    }
}

// MARK: - Optimization

/// What a build optimizes a target for. The argument `development` is for the build of `make run` and `make test`, and the
/// argument `release` for that of `make build` and of other packages.
enum Optimization {
    /// It compiles in a quarter of the time. This is the default in development.
    case unoptimized
    /// It saves memory, and suits what is not on the path of a plain produce or fetch.
    case size
    /// For what runs for each record or request; in development, only for each byte. This is the default in a release.
    case speed
    /// Also turns off the checks of exclusive access. `make build` does that for all modules, but another package does not.
    /// Its client would then make dozens of these checks for each record.
    case speedInOtherPackages
    /// Also lets an application specialize generic code for its own types.
    case speedAcrossModules

    /// SwiftPM's default is `-O` in a release, and `-Onone` in development.
    var flags: [String] {
        let uncheckedExclusivity = "-enforce-exclusivity=unchecked"
        switch self {
        case .unoptimized: return ["-Onone"]
        case .size: return ["-Osize"]
        case .speed: return variant == "development" ? ["-O", uncheckedExclusivity] : []
        case .speedInOtherPackages: return [uncheckedExclusivity]
        case .speedAcrossModules: return [uncheckedExclusivity, "-cross-module-optimization"]
        }
    }
}

func swiftSettings(development: Optimization = .unoptimized, release: Optimization = .speed) -> [SwiftSetting] {
    let strict: [SwiftSetting] = [
        .treatAllWarnings(as: .error),
        .enableUpcomingFeature("ExistentialAny"),
        .enableUpcomingFeature("MemberImportVisibility"),
    ]
    // In the other variants, the Makefile gives all targets the same options.
    guard variant == nil || variant == "development" else { return strict }
    if variant == "development" { return strict + [.unsafeFlags(development.flags)] }
    return release.flags.isEmpty ? strict : strict + [.unsafeFlags(release.flags, .when(configuration: .release))]
}

// MARK: - Kinds of targets

func library(
    _ path: String, _ dependencies: [String] = [], links: [String] = [], development: Optimization = .unoptimized,
    release: Optimization = .speed, settings: [SwiftSetting] = []
) -> Target {
    .target(
        name: moduleName(path), dependencies: modules(dependencies), path: "Sources/\(path)", exclude: ["README.md"],
        swiftSettings: swiftSettings(development: development, release: release) + settings,
        linkerSettings: links.map { .linkedLibrary($0) })
}

func cLibrary(_ path: String, _ dependencies: [String] = [], links: [String] = [], exclude: [String] = [])
    -> Target
{
    .target(
        name: moduleName(path), dependencies: modules(dependencies), path: "Sources/\(path)",
        exclude: ["README.md"] + exclude,
        cSettings: [.define("_GNU_SOURCE")], linkerSettings: links.map { .linkedLibrary($0) })
}

/// No `pkgConfig`, which would link it dynamically. If the library is missing, its header's error names the package to install.
func systemLibrary(_ path: String) -> Target { .systemLibrary(name: moduleName(path), path: "Sources/\(path)") }

/// - Parameter containsRuntime: links the Swift runtime into it, as a release does. SwiftPM's option for that would apply
///   to the tests too.
func executable(_ path: String, _ dependencies: [String] = [], exclude: [String] = [], containsRuntime: Bool = false)
    -> Target
{
    .executableTarget(
        name: moduleName(path), dependencies: modules(dependencies), path: path, exclude: exclude,
        swiftSettings: swiftSettings(), linkerSettings: containsRuntime ? [.unsafeFlags(["-static-stdlib"])] : [])
}

/// The tests of a target, at the same path below `Tests/Unit`.
func tests(
    _ path: String, _ dependencies: [String] = [], exclude: [String] = [], resources: [Resource] = [],
    settings: [SwiftSetting] = []
) -> Target {
    .testTarget(
        name: "\(name(path))Tests", dependencies: modules([path, "TestSupport"] + dependencies),
        path: "Tests/Unit/\(path)Tests", exclude: exclude, resources: resources,
        swiftSettings: swiftSettings() + settings)
}

func testSupport(
    _ path: String, _ dependencies: [String] = [], exclude: [String] = [], development: Optimization = .unoptimized
) -> Target {
    .target(
        name: moduleName(path), dependencies: modules(dependencies), path: "Tests/\(path)", exclude: exclude,
        swiftSettings: swiftSettings(development: development))
}

/// The sources in `Fuzz` are a program only if they are linked with libFuzzer, which has the main function. Otherwise they are
/// a part of their tests. See Fuzz/README.md.
func fuzzTarget(_ dependencies: [String]) -> Target {
    if variant == "fuzz" {
        return .executableTarget(
            name: "Fuzz", dependencies: modules(dependencies), path: "Fuzz/Sources", swiftSettings: swiftSettings())
    }
    return .testTarget(
        name: "FuzzTests", dependencies: modules(dependencies + ["TestSupport"]), path: "Fuzz",
        exclude: ["README.md", "Sources/Entry.swift", "corpus", "found", "run", "seed.py"],
        sources: ["Sources", "Tests"], swiftSettings: swiftSettings())
}

// MARK: - Names

/// This manifest and the documents call a target by the name of its folder.
func name(_ path: String) -> String { path.split(separator: "/").last.map(String.init) ?? path }

/// The name by which code imports a target: `MartletBytes` for the folder `Bytes`, and `CMartletZlib` for `CZlib`.
///
/// SwiftPM refuses a program if any two of its packages have targets of the same name, even targets that it does not use.
func moduleName(_ path: String) -> String {
    let folder = name(path)
    if folder.lowercased().hasPrefix("martlet") || folder.hasPrefix("CMartlet") { return folder }
    let isC = folder.hasPrefix("C") && folder.dropFirst().first?.isUppercase == true
    return isC ? "CMartlet" + folder.dropFirst() : "Martlet" + folder
}

func modules(_ folders: [String]) -> [Target.Dependency] { folders.map { .target(name: moduleName($0)) } }
