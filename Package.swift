// swift-tools-version: 6.2
import PackageDescription

// docs/internals/ARCHITECTURE.md has a diagram of these layers. A target imports only what it depends on here.

let strict: [SwiftSetting] = [
    .treatAllWarnings(as: .error),
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("MemberImportVisibility"),
]
/// The libraries for other packages.
let libraryProducts = ["MartletAdmin", "MartletClient", "MartletSchemas", "MartletStreams", "MartletTesting"]
/// The programs in `Tools`.
let toolProducts = ["ClientExerciser", "MessageGenerator", "PlantedBugs", "Simulate"]
/// For `libraryProducts`: their async functions run where the caller does, and their API has no type of an inner module.
let product: [SwiftSetting] = [
    .enableUpcomingFeature("NonisolatedNonsendingByDefault"), .enableUpcomingFeature("InternalImportsByDefault"),
]
/// The Makefile sets this for the builds that have tests: `development`, `simulators`, `fuzz`, `address` and `thread`.
/// It is nil for a release, for a plain `swift build`, and in a package that depends on this one.
let variant = Context.environment["MARTLET_BUILD"]
/// The targets that the build of `make run` and `make test` optimizes, because they run for each record or request.
/// The others compile in a quarter of the time without optimization.
let optimizedInDevelopment: Set = [
    "Authorization", "AvroSchemas", "Benchmarking", "BrokerCore", "BugInjection", "Bytes", "Clocks", "ConsoleService",
    "Coordination", "DiskScheduler", "Files", "FilterLanguage", "GroupCoordinator", "GroupService", "JSONSchemas",
    "KafkaClientCore", "KafkaConnections", "KafkaMessages", "KafkaProtocol", "LogStorage", "MartletCollections",
    "MartletMetrics", "Metadata", "Networking", "Partitions", "Quotas", "RecordStreams", "Records", "RegistryProtocol",
    "Replication", "Runtime", "SchemaCore", "ShareDelivery", "ShareService", "SimulatedDisk", "TLS", "TextFormats",
    "TopicRecords", "WriteAheadLog",
]
/// Targets that do nothing for each record or request. Even a release compiles them without optimization.
let unoptimized: Set = [
    "ArgumentParsing", "Broker", "CommandSession", "DeclarationFiles", "Declarations", "Diagnostics", "EtcdGateway",
    "HTTPClient", "MartletCommands", "MartletConfiguration", "MirrorService", "ObjectStorage", "ObjectStoreGateway",
    "OfflineTools", "OpenIDConnect", "RemoteService", "SchemaClient", "ServerEnvironment", "YAML",
]
/// Targets that are not on the path of a plain produce or fetch. A release optimizes them for size, which saves memory.
let optimizedForSize: Set = [
    "AdminCore", "AvroSchemas", "BalancerService", "Balancing", "ClientTelemetry", "ConsoleService", "ControlPlane",
    "Controller", "EmbeddedStore", "EtcdStore", "GroupCoordinator", "HTTPServer", "JSONSchemas", "KafkaMessages",
    "KafkaToolSyntax", "KafkaTools", "MirrorController",
    "LagHistory", "LagHistoryService", "Metadata", "MirrorTools", "Mirroring", "OTLPMetrics", "ProtobufSchemas",
    "RegistryProtocol", "RegistryService", "RemoteStorage", "SASL", "SchemaRegistry", "ServerAdmin",
    "TelemetryService",
]
/// A library is linked where it is first named, and libssl has to come before libcrypto.
let openSSL = [":libssl.a", ":libcrypto.a"]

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

/// The compiler's options for a target in the configuration `release`, where SwiftPM's default is `-O`.
func optimization(of target: String) -> [String] {
    let uncheckedExclusivity = "-enforce-exclusivity=unchecked"
    switch variant {
    case "development":
        return optimizedInDevelopment.contains(target) ? [uncheckedExclusivity] : ["-Onone"]
    case nil where unoptimized.contains(target):
        return ["-Onone"]
    case nil where optimizedForSize.contains(target):
        return ["-Osize"]
    case nil where target == "MartletStreams":
        // The second option lets an application specialize the generic operators for its types. That saves a quarter of
        // the time for a record.
        return [uncheckedExclusivity, "-cross-module-optimization"]
    case nil where (libraryProducts + ["KafkaClientCore", "POSIXEventLoop"]).contains(target):
        // `make build` sets this for all modules, but another package does not. Its client would then make dozens of
        // these checks for each record.
        return [uncheckedExclusivity]
    default:
        return []
    }
}

func swiftSettings(_ path: String) -> [SwiftSetting] {
    let target = name(path)
    var settings = strict
    if libraryProducts.contains(target) { settings += product }
    if target == "BugInjection", variant != nil { settings.append(.define("SMALL_THRESHOLDS")) }
    let flags = optimization(of: target)
    if !flags.isEmpty { settings.append(.unsafeFlags(flags, .when(configuration: .release))) }
    return settings
}

func library(_ path: String, _ dependencies: [String] = [], links: [String] = []) -> Target {
    .target(
        name: moduleName(path), dependencies: modules(dependencies), path: "Sources/\(path)", exclude: ["README.md"],
        swiftSettings: swiftSettings(path), linkerSettings: links.map { .linkedLibrary($0) })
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

func executable(_ path: String, _ dependencies: [String] = [], exclude: [String] = []) -> Target {
    // The program contains the Swift runtime, as a release does. SwiftPM's option for that would apply to the tests too.
    let containsRuntime = name(path) == "martlet" && variant == "development"
    return .executableTarget(
        name: moduleName(path), dependencies: modules(dependencies), path: path, exclude: exclude,
        swiftSettings: swiftSettings(path),
        linkerSettings: containsRuntime ? [.unsafeFlags(["-static-stdlib"])] : [])
}

/// The tests of a target, at the same path below `Tests/Unit`.
func tests(_ path: String, _ dependencies: [String] = [], exclude: [String] = [], resources: [Resource] = [])
    -> Target
{
    .testTarget(
        name: "\(name(path))Tests", dependencies: modules([path, "TestSupport"] + dependencies),
        path: "Tests/Unit/\(path)Tests", exclude: exclude, resources: resources,
        swiftSettings: swiftSettings("\(path)Tests"))
}

func testSupport(_ path: String, _ dependencies: [String] = [], exclude: [String] = []) -> Target {
    .target(
        name: moduleName(path), dependencies: modules(dependencies), path: "Tests/\(path)", exclude: exclude,
        swiftSettings: swiftSettings(path))
}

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
    cLibrary("System/CMicrohttpd", ["CMartletSystem"]),
    cLibrary("System/CCurl", ["CMartletSystem"]),
    cLibrary("System/CKerberos", ["CMartletSystem"]),
    cLibrary("System/CRe2", links: [":libre2.a", "stdc++"]),
    cLibrary("System/CProtobuf", links: [":libprotobuf.a", "stdc++"], exclude: ["built_in_files.py"]),
]

/// Libraries that know nothing of Kafka.
let supportTargets: [Target] = [
    library("Support/Bytes"),
    tests("Support/Bytes"),
    library("Support/Clocks"),
    tests("Support/Clocks", ["Bytes"]),
    library("Support/MartletCollections"),
    tests("Support/MartletCollections"),
    library("Support/MartletLogging", ["CMartletLinux", "Clocks", "TextFormats"]),
    tests("Support/MartletLogging"),
    library("Support/MartletMetrics"),
    tests("Support/MartletMetrics"),
    library("Support/TextFormats"),
    tests("Support/TextFormats"),
    library("Support/YAML", ["CYaml"], links: [":libyaml.a"]),
    tests("Support/YAML"),
    library("Support/PlainText", ["TextFormats"]),
    library("Support/RegularExpressions", ["CRe2"]),
    library("Support/Cryptography", ["COpenSSL"], links: openSSL),
    library("Support/BugInjection"),
    library("Support/Files", ["Bytes", "CMartletLinux"]),
    tests("Support/Files", ["Bytes", "SimulatedDisk"]),
    library("Support/Networking", ["Bytes", "Clocks"]),
    library("Support/POSIXEventLoop", ["Bytes", "MartletCollections", "Networking"]),
    library("Support/Runtime", ["Bytes", "CMartletLinux", "MartletCollections", "Networking"]),
    tests("Support/Runtime", ["Bytes", "CAllocations", "CThreadSanitizer"]),
    library("Support/TLS", ["Bytes", "COpenSSL", "Networking", "PlainText"], links: openSSL),
    tests("Support/TLS", ["CertificatePrincipals", "Runtime"]),
    library("Support/CertificatePrincipals", ["RegularExpressions", "TLS"]),
    library("Support/HTTPServer", ["CMicrohttpd", "MartletLogging", "Runtime"]),
    tests("Support/HTTPServer", ["Runtime"]),
    library("Support/HTTPClient", ["CCurl", "Networking", "TextFormats"]),
    tests("Support/HTTPClient", ["HTTPServer", "Runtime"]),
    library("Support/ObjectStorage", ["TextFormats"]),
    tests("Support/ObjectStorage", ["BucketModels", "Bytes", "ModelSupport"]),
    library(
        "Support/ObjectStoreGateway",
        ["CExpat", "Cryptography", "Files", "HTTPClient", "ObjectStorage", "PlainText", "Runtime", "TextFormats"],
        links: [":libexpat.a"]),
    tests(
        "Support/ObjectStoreGateway",
        [
            "BucketModels", "Bytes", "Cryptography", "Files", "HTTPClient", "ModelSupport", "ObjectStorage", "Runtime",
            "SimulatedDisk",
        ]),
]

/// Kafka's protocol and record format.
let wireTargets: [Target] = [
    library("Wire/KafkaProtocol", ["Bytes"]),
    tests("Wire/KafkaProtocol", ["Bytes", "CAllocations"]),
    library("Wire/KafkaMessages", ["Bytes", "KafkaProtocol"]),
    tests(
        "Wire/KafkaMessages", ["Bytes", "CAllocations", "KafkaProtocol", "MessageCodecs", "MessageGenerator"],
        resources: [.copy("Resources/vectors.txt")]),
    library(
        "Wire/Records", ["Bytes", "CLz4", "CMartletSystem", "CSnappy", "CZlib", "CZstd", "Clocks"],
        links: [":libzstd.a", ":liblz4.a", ":libsnappy.a", ":libz.a", "stdc++"]),
    tests("Wire/Records", ["Bytes", "CAllocations", "CMartletSystem"], resources: [.copy("Interop")]),
    library("Wire/SASL", ["Clocks", "Cryptography", "TextFormats"]),
    tests("Wire/SASL", ["TextFormats"]),
    library("Wire/Kerberos", ["CKerberos", "Clocks", "POSIXEventLoop", "SASL"]),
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
    library("Storage/Replication", ["BugInjection", "Bytes", "Clocks", "LogStorage", "MartletCollections"]),
    tests("Storage/Replication", ["Bytes", "ModelSupport", "PartitionModels", "Records"]),
    library(
        "Storage/Partitions",
        [
            "BugInjection", "Bytes", "DiskScheduler", "Files", "KafkaProtocol", "LogStorage", "MartletCollections",
            "MartletConfiguration", "MartletLogging", "Metadata", "Records", "Replication", "Runtime",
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
    library("Cluster/MartletConfiguration", ["Cryptography", "RegularExpressions", "SASL", "TextFormats"]),
    tests("Cluster/MartletConfiguration", ["SASL", "TextFormats"]),
    library(
        "Cluster/Metadata",
        ["Bytes", "Clocks", "Cryptography", "MartletCollections", "MartletConfiguration", "SASL", "TextFormats"]),
    tests("Cluster/Metadata", ["Bytes", "MartletCollections", "MartletConfiguration", "SASL"]),
    library(
        "Cluster/Controller",
        [
            "Authorization", "BugInjection", "Bytes", "KafkaMessages", "KafkaProtocol", "MartletCollections",
            "MartletConfiguration", "Metadata", "Networking", "RegularExpressions", "SASL",
        ]),
    tests(
        "Cluster/Controller",
        [
            "Authorization", "Bytes", "KafkaMessages", "KafkaProtocol", "MartletCollections", "MartletConfiguration",
            "Metadata", "MirrorController", "Mirroring",
        ]),
    library("Cluster/EmbeddedStore", ["BugInjection", "Bytes", "CMartletSystem", "Clocks", "Files", "Metadata"]),
    tests(
        "Cluster/EmbeddedStore", ["Bytes", "EmbeddedStoreModels", "Files", "Metadata", "ModelSupport", "SimulatedDisk"]),
    library(
        "Cluster/EtcdStore",
        ["BugInjection", "Bytes", "CMartletSystem", "Clocks", "Files", "MartletCollections", "Metadata", "SASL"]),
    tests("Cluster/EtcdStore", ["Bytes", "EtcdModels", "Files", "Metadata", "ModelSupport", "SASL"]),
    library("Cluster/EtcdGateway", ["EtcdStore", "HTTPClient", "Runtime", "TextFormats"]),
    tests("Cluster/EtcdGateway", ["EtcdStore", "HTTPClient", "MartletTesting", "Metadata", "Runtime", "TextFormats"]),
    library(
        "Cluster/ControlPlane",
        [
            "Authorization", "BrokerCore", "BugInjection", "Bytes", "Controller", "EmbeddedStore", "EtcdGateway",
            "EtcdStore", "Files", "KafkaConnections", "KafkaMessages", "KafkaProtocol", "LogStorage",
            "MartletCollections", "MartletConfiguration", "MartletLogging", "MartletMetrics", "Metadata",
            "Partitions", "Quotas", "Replication", "Runtime", "SASL", "TLS",
        ]),
]

/// The broker.
let serverTargets: [Target] = [
    library("Server/Authorization", ["Bytes", "KafkaMessages", "KafkaProtocol", "Metadata", "Networking"]),
    library("Server/Quotas", ["Bytes", "Metadata", "Networking"]),
    tests("Server/Quotas", ["Bytes", "Metadata"]),
    library("Server/Coordination", ["Bytes", "Clocks", "KafkaProtocol", "MartletCollections"]),
    tests("Server/Coordination", ["Bytes", "KafkaProtocol"]),
    library(
        "Server/BrokerCore",
        [
            "Authorization", "BugInjection", "Bytes", "CertificatePrincipals", "Controller", "Coordination",
            "Cryptography", "DiskScheduler",
            "EtcdGateway", "EtcdStore", "Files", "HTTPClient", "HTTPServer", "KafkaConnections", "KafkaMessages",
            "KafkaProtocol", "Kerberos", "KerberosPrincipals", "LogStorage", "MartletCollections",
            "MartletConfiguration", "MartletLogging",
            "MartletMetrics", "Metadata", "ObjectStorage", "Partitions", "Quotas", "Records",
            "Replication", "Runtime",
            "SASL", "TLS", "TextFormats",
        ]),
    library(
        "Server/Broker",
        [
            "BalancerService", "BrokerCore", "Bytes", "ConsoleService", "ControlPlane", "DiskScheduler",
            "EmbeddedStore", "EtcdGateway", "EtcdStore", "Files", "GroupService", "HTTPServer", "LagHistoryService",
            "LogStorage", "MartletConfiguration", "MartletLogging", "MartletMetrics", "Metadata", "MirrorService",
            "Partitions", "RegistryService", "RemoteService", "Replication", "Runtime", "SASL", "SchemaRegistry",
            "ShareService", "TLS", "TelemetryService", "TransactionService",
        ]),
    tests(
        "Server/Broker",
        [
            "BrokerCore", "Bytes", "ControlPlane", "Controller", "EtcdModels", "EtcdStore", "Files", "GroupService",
            "HTTPServer", "KafkaConnections", "KafkaMessages", "KafkaProtocol", "LogModels", "LogStorage",
            "MartletConfiguration", "MartletLogging", "MartletTesting", "Metadata", "Mirroring", "ModelSupport",
            "Partitions", "Quotas", "Records", "Replication", "Runtime", "SchemaRegistry", "ScriptedLinks",
            "SimulatedDisk", "Simulator",
        ]),
]

/// What the broker offers besides Produce and Fetch.
let featuresTargets: [Target] = [
    library("Features/Console/OpenIDConnect", ["Cryptography", "TextFormats"]),
    tests("Features/Console/OpenIDConnect", ["TextFormats"]),
    cLibrary("Features/Console/CConsoleFiles", exclude: ["openapi.json", "web"]),
    library(
        "Features/Console/ConsoleService",
        [
            "AdminCore", "Authorization", "BrokerCore", "Bytes", "CConsoleFiles", "Controller", "Cryptography",
            "FilterLanguage", "HTTPClient", "HTTPServer", "KafkaClientCore", "KafkaConnections", "KafkaMessages",
            "KafkaProtocol", "MartletCollections", "MartletConfiguration", "MartletLogging", "Metadata", "Mirroring",
            "OpenIDConnect", "PlainText", "Records", "RegistryProtocol", "RegistryService", "Runtime", "SASL",
            "SchemaClient", "SchemaCore", "SchemaRegistry", "ServerAdmin", "TextFormats", "TopicRecords",
        ]),
    tests("Features/Console/ConsoleService", ["Bytes", "HTTPServer", "TextFormats", "TopicRecords"]),
    library(
        "Features/Groups/GroupCoordinator",
        [
            "BugInjection", "Bytes", "Clocks", "Coordination", "KafkaMessages", "KafkaProtocol", "LagHistory",
            "MartletCollections", "MartletConfiguration", "Metadata", "TextFormats",
        ]),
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
    library("Features/LagHistory/LagHistory", ["Bytes"]),
    tests("Features/LagHistory/LagHistory", ["Bytes"]),
    library(
        "Features/LagHistory/LagHistoryService",
        [
            "Authorization", "BrokerCore", "Bytes", "Coordination", "GroupCoordinator", "GroupService", "KafkaMessages",
            "KafkaProtocol", "LagHistory", "MartletConfiguration", "Metadata", "Partitions", "Replication", "Runtime",
        ]),
    library(
        "Features/Shares/ShareDelivery",
        [
            "BugInjection", "Bytes", "Clocks", "KafkaMessages", "KafkaProtocol", "MartletCollections",
            "MartletConfiguration",
            "Records", "TextFormats",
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
            "MartletConfiguration",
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
        ["Bytes", "Clocks", "KafkaMessages", "KafkaProtocol", "MartletConfiguration", "Metadata", "Records"]),
    tests("Features/Mirrors/Mirroring", ["Bytes", "KafkaMessages", "KafkaProtocol", "Records"]),
    library(
        "Features/Mirrors/MirrorController",
        [
            "BugInjection", "Bytes", "Controller", "KafkaMessages", "KafkaProtocol", "MartletCollections",
            "MartletConfiguration", "Metadata", "Mirroring", "SASL",
        ]),
    library(
        "Features/Mirrors/MirrorService",
        [
            "AdminCore", "Authorization", "BrokerCore", "BugInjection", "Bytes", "Controller", "Coordination", "Files",
            "GroupCoordinator", "GroupService", "HTTPClient", "KafkaClientCore", "KafkaConnections", "KafkaMessages",
            "KafkaProtocol", "LogStorage", "MartletCollections", "MartletConfiguration", "MartletLogging",
            "MartletMetrics", "Metadata", "MirrorController", "Mirroring", "Partitions", "Records", "RegistryProtocol",
            "RegistryService",
            "Replication", "Runtime", "SASL", "SchemaRegistry", "ServerAdmin", "TextFormats",
        ]),
    library(
        "Features/Remote/RemoteStorage",
        [
            "BugInjection", "Bytes", "Clocks", "Controller", "LogStorage", "MartletCollections", "MartletConfiguration",
            "Metadata", "ObjectStorage", "Records",
        ]),
    tests(
        "Features/Remote/RemoteStorage", ["Bytes", "LogStorage", "MartletConfiguration", "Metadata", "ObjectStorage"]),
    library(
        "Features/Remote/RemoteService",
        [
            "Authorization", "BrokerCore", "Bytes", "Controller", "KafkaConnections", "KafkaMessages", "KafkaProtocol",
            "LogStorage", "MartletCollections", "MartletConfiguration", "MartletLogging", "MartletMetrics", "Metadata",
            "ObjectStorage", "ObjectStoreGateway", "Partitions", "PlainText", "RemoteStorage", "Replication", "Runtime",
        ]),
    library("Features/Balancer/Balancing", ["BugInjection", "Bytes", "PlainText"]),
    tests("Features/Balancer/Balancing", ["Bytes"]),
    library(
        "Features/Balancer/BalancerService",
        [
            "Authorization", "Balancing", "BrokerCore", "Bytes", "Controller", "KafkaConnections", "KafkaMessages",
            "KafkaProtocol", "LogStorage",
            "MartletConfiguration", "MartletLogging", "Metadata", "Partitions", "Runtime",
        ]),
    library("Features/Telemetry/OTLPMetrics", ["Bytes"]),
    library(
        "Features/Telemetry/ClientTelemetry",
        [
            "Bytes", "Clocks", "KafkaMessages", "KafkaProtocol", "MartletConfiguration", "OTLPMetrics", "Records",
            "RegularExpressions",
        ]),
    tests(
        "Features/Telemetry/ClientTelemetry",
        ["AdminCore", "Bytes", "KafkaMessages", "KafkaProtocol", "Records", "ServerAdmin"]),
    library(
        "Features/Telemetry/TelemetryService",
        [
            "Authorization", "BrokerCore", "Bytes", "ClientTelemetry", "Controller", "KafkaMessages", "KafkaProtocol",
            "MartletConfiguration", "MartletLogging", "MartletMetrics", "Metadata", "Runtime",
        ]),
    library("Features/Registry/SchemaCore", ["TextFormats"]),
    library("Features/Registry/AvroSchemas", ["SchemaCore", "TextFormats"]),
    tests("Features/Registry/AvroSchemas", ["Bytes", "SchemaCore", "TextFormats"], exclude: ["Tables"]),
    library("Features/Registry/ProtobufSchemas", ["CProtobuf", "MartletCollections", "SchemaCore", "TextFormats"]),
    tests("Features/Registry/ProtobufSchemas", ["SchemaCore", "TextFormats"], exclude: ["Tables"]),
    library("Features/Registry/JSONSchemas", ["RegularExpressions", "SchemaCore", "TextFormats"]),
    tests("Features/Registry/JSONSchemas", ["SchemaCore", "TextFormats"], exclude: ["Tables"]),
    library("Features/Registry/RegistryProtocol", ["Bytes", "Cryptography", "Records", "SchemaCore", "TextFormats"]),
    library(
        "Features/Registry/SchemaRegistry",
        [
            "AvroSchemas", "Bytes", "JSONSchemas", "MartletCollections", "MartletConfiguration", "ProtobufSchemas",
            "Records", "RegistryProtocol", "SchemaCore", "TextFormats",
        ]),
    library(
        "Features/Registry/RegistryService",
        [
            "Authorization", "BrokerCore", "Bytes", "Files", "HTTPServer", "KafkaConnections", "KafkaMessages",
            "KafkaProtocol", "LogStorage", "MartletCollections", "MartletConfiguration", "MartletLogging",
            "MartletMetrics", "Metadata", "Partitions", "Records", "RegistryProtocol", "Replication", "Runtime", "SASL",
            "SchemaCore", "SchemaRegistry",
        ]),
]

/// The client of Swift programs, of the commands and of mirrors.
let clientTargets: [Target] = [
    library(
        "Client/KafkaConnections",
        [
            "Bytes", "Cryptography", "HTTPClient", "KafkaMessages", "KafkaProtocol", "Kerberos", "MartletCollections",
            "Networking", "PlainText", "SASL", "TLS", "TextFormats",
        ]),
    tests("Client/KafkaConnections", ["Bytes", "KafkaProtocol", "Runtime"]),
    library(
        "Client/KafkaClientCore",
        [
            "Bytes", "CZlib", "KafkaConnections", "KafkaMessages", "KafkaProtocol", "MartletCollections", "Networking",
            "Records",
        ]),
    tests(
        "Client/KafkaClientCore",
        [
            "AdminCore", "Bytes", "ConsoleService", "KafkaConnections", "KafkaMessages", "KafkaProtocol",
            "MartletClient", "MartletStreams", "MirrorTools", "Mirroring", "Records", "ReferenceKafka", "Runtime",
            "ScriptedLinks", "ShareDelivery", "TopicRecords",
        ]),
    library(
        "Client/AdminCore",
        [
            "Bytes", "KafkaClientCore", "KafkaConnections", "KafkaMessages", "KafkaProtocol", "Networking", "PlainText",
            "TextFormats",
        ]),
    library(
        "Client/ServerAdmin",
        [
            "AdminCore", "Authorization", "Balancing", "Bytes", "ClientTelemetry", "Cryptography", "KafkaClientCore",
            "KafkaConnections", "KafkaMessages", "KafkaProtocol", "MartletConfiguration", "Metadata", "Mirroring",
            "PlainText", "Runtime", "SASL", "TextFormats",
        ]),
    library("Client/Declarations", ["Authorization", "Bytes", "MartletConfiguration", "Metadata", "Networking"]),
    tests("Client/Declarations", ["Authorization", "Bytes", "Metadata"]),
    library(
        "Client/MartletClient",
        [
            "Bytes", "KafkaClientCore", "KafkaConnections", "KafkaMessages", "KafkaProtocol", "MartletCollections",
            "Networking", "POSIXEventLoop", "PlainText", "Records", "SASL", "TextFormats",
        ]),
    tests(
        "Client/MartletClient",
        ["Bytes", "KafkaClientCore", "KafkaProtocol", "MartletAdmin", "MartletSchemas", "MartletTesting", "Networking"]),
    library("Client/MartletAdmin", ["AdminCore", "Bytes", "KafkaClientCore", "KafkaProtocol", "MartletClient"]),
    library(
        "Client/MartletSchemas",
        [
            "AvroSchemas", "HTTPClient", "JSONSchemas", "KafkaClientCore", "KafkaConnections", "MartletClient",
            "Networking", "RegistryProtocol", "SASL", "SchemaClient", "SchemaCore", "TextFormats",
        ]),
    library(
        "Client/MartletStreams",
        ["CSQLite", "Clocks", "KafkaClientCore", "MartletAdmin", "MartletClient", "MartletCollections"],
        links: [":libsqlite3.a", "m"]),
    tests("Client/MartletStreams", ["Bytes", "MartletAdmin", "MartletClient", "MartletTesting"]),
    library(
        "Client/SchemaClient",
        [
            "Bytes", "HTTPClient", "KafkaConnections", "Networking", "PlainText", "RegistryProtocol", "SASL",
            "SchemaCore", "TLS", "TextFormats",
        ]),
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
        ]),
    library(
        "Client/Benchmarking",
        ["AdminCore", "Bytes", "KafkaClientCore", "KafkaProtocol", "PlainText", "Runtime", "TextFormats"]),
]

/// The `martlet` executable, and the libraries that only it uses.
let cliTargets: [Target] = [
    library("CLI/ArgumentParsing"),
    tests("CLI/ArgumentParsing"),
    library(
        "CLI/DeclarationFiles",
        ["AdminCore", "ArgumentParsing", "Authorization", "Bytes", "Declarations", "Metadata", "YAML"]),
    tests("CLI/DeclarationFiles", ["Authorization", "Bytes", "Declarations", "Metadata", "YAML"]),
    library(
        "CLI/CommandSession",
        [
            "AdminCore", "ArgumentParsing", "KafkaClientCore", "KafkaConnections", "KafkaProtocol",
            "Kerberos", "MartletConfiguration", "PlainText", "Runtime", "SASL", "TLS", "TextFormats",
        ]),
    library(
        "CLI/RecordStreams",
        [
            "AdminCore", "ArgumentParsing", "Bytes", "CommandSession", "KafkaClientCore", "KafkaMessages",
            "KafkaProtocol",
            "PlainText", "Records", "RegistryProtocol", "Runtime", "SchemaClient", "SchemaRegistry", "TextFormats",
            "TopicRecords",
        ]),
    library("CLI/KafkaToolSyntax", ["PlainText", "Records", "RegularExpressions", "TextFormats"]),
    library(
        "CLI/KafkaTools",
        [
            "AdminCore", "ArgumentParsing", "Authorization", "Bytes", "CommandSession", "KafkaClientCore",
            "KafkaMessages", "KafkaProtocol", "KafkaToolSyntax", "MartletLogging", "Metadata",
            "PlainText", "RecordStreams", "Records", "RegularExpressions", "Runtime", "SASL", "ServerAdmin",
            "ServerEnvironment", "TextFormats", "TopicRecords",
        ]),
    library(
        "CLI/OfflineTools",
        [
            "Authorization", "Broker", "Bytes", "Cryptography", "EtcdGateway", "EtcdStore", "Files", "LogStorage",
            "MartletCollections", "MartletConfiguration", "Metadata", "PlainText", "Runtime", "SASL", "TLS",
        ]),
    library(
        "CLI/ServerEnvironment",
        ["Cryptography", "MartletConfiguration", "PlainText", "Runtime", "SASL", "TextFormats"]),
    tests("CLI/ServerEnvironment", ["MartletConfiguration", "PlainText", "SASL"]),
    library(
        "CLI/Diagnostics",
        [
            "AdminCore", "Broker", "BrokerCore", "Bytes", "CProgram", "EtcdGateway", "EtcdStore", "Files", "HTTPClient",
            "KafkaClientCore", "KafkaConnections", "KafkaMessages", "KafkaProtocol", "Kerberos", "KerberosPrincipals",
            "LogStorage", "MartletConfiguration", "Metadata", "MirrorTools", "Mirroring", "OfflineTools", "PlainText",
            "Records",
            "Runtime", "SASL", "ServerAdmin", "ServerEnvironment", "TLS", "TextFormats",
        ]),
    library(
        "CLI/MartletCommands",
        [
            "AdminCore", "ArgumentParsing", "Authorization", "Benchmarking", "Broker", "BrokerCore", "Bytes",
            "CProgram", "CommandSession", "DeclarationFiles", "Declarations", "Diagnostics", "EtcdGateway", "EtcdStore",
            "Files", "FilterLanguage", "HTTPClient", "KafkaClientCore", "KafkaConnections", "KafkaMessages",
            "KafkaProtocol",
            "KafkaTools", "LogStorage", "MartletConfiguration", "MartletLogging", "Metadata", "MirrorTools",
            "Mirroring", "Networking", "ObjectStorage", "ObjectStoreGateway", "OfflineTools", "PlainText",
            "ProtobufSchemas", "RecordStreams", "Records", "RegistryProtocol", "RegularExpressions", "RemoteService",
            "RemoteStorage", "Runtime", "SASL", "SchemaClient", "SchemaCore", "SchemaRegistry", "ServerAdmin",
            "ServerEnvironment", "TLS", "TextFormats", "TopicRecords", "YAML",
        ]),
    executable(
        "Sources/CLI/martlet", ["MartletCommands"] + (variant == "thread" ? ["CThreadSanitizer"] : []),
        exclude: ["README.md"]),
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
    library("Testing/MartletTesting", ["Broker", "Files", "MartletClient", "MartletConfiguration"])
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
    testSupport("Support/SimulatedDisk", ["Bytes", "Files"], exclude: ["README.md"]),
    testSupport("Support/MessageCodecs", ["Bytes", "KafkaMessages", "KafkaProtocol"]),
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
            "Replication",
            "SimulatedDisk",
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
        ["BugInjection", "Bytes", "Clocks", "KafkaMessages", "ModelSupport", "Records", "ShareDelivery"]),
    testSupport(
        "Simulator",
        [
            "AdminCore", "Broker", "BrokerCore", "BucketModels", "BugInjection", "Bytes", "Coordination",
            "DeferralModels", "EmbeddedStore", "EmbeddedStoreModels", "EtcdModels", "EtcdStore", "Files",
            "KafkaClientCore", "KafkaConnections", "KafkaMessages", "KafkaProtocol", "LogModels", "LogStorage",
            "MartletConfiguration", "MartletLogging", "Metadata", "Mirroring", "ModelSupport", "ObjectStorage",
            "PartitionModels", "Records", "RemoteService", "RemoteStorage", "Replication", "Runtime", "SchemaRegistry",
            "ServerAdmin", "SimulatedDisk", "TopicRecords", "TransactionCoordinator",
        ], exclude: ["README.md"]),
    .testTarget(name: "TidyTests", swiftSettings: swiftSettings("TidyTests")),
]

let package = Package(
    name: "martlet",
    products: [.executable(name: "martlet", targets: ["martlet"])]
        + libraryProducts.map { .library(name: $0, targets: [$0]) }
        + toolProducts.map { .executable(name: $0, targets: [moduleName($0)]) },
    targets: [
        systemTargets, supportTargets, wireTargets, storageTargets, clusterTargets, serverTargets, featuresTargets,
        clientTargets, cliTargets, testingTargets, toolTargets, testTargets,
    ].flatMap { $0 },
    swiftLanguageModes: [.v6]
)

// The sources in Fuzz are a program that links only with libFuzzer, which contains the main function, or else a part of its tests;
// see Fuzz/README.md.
let fuzzed: [String] = [
    "Bytes", "CertificatePrincipals", "DeclarationFiles", "Declarations", "EmbeddedStore", "EtcdGateway", "EtcdStore",
    "Files", "FilterLanguage", "HTTPClient", "KafkaProtocol", "KafkaToolSyntax", "KerberosPrincipals", "LagHistory",
    "LogStorage", "MartletConfiguration", "MessageCodecs", "Metadata", "Networking", "OTLPMetrics", "ObjectStorage",
    "OpenIDConnect", "Records", "RemoteStorage", "SASL", "SimulatedDisk", "TLS", "TextFormats", "WriteAheadLog", "YAML",
]
if variant == "fuzz" {
    package.targets.append(
        .executableTarget(name: "Fuzz", dependencies: modules(fuzzed), path: "Fuzz/Sources", swiftSettings: strict))
} else {
    package.targets.append(
        .testTarget(
            name: "FuzzTests", dependencies: modules(fuzzed + ["TestSupport"]), path: "Fuzz",
            exclude: ["README.md", "Sources/Entry.swift", "corpus", "found", "run", "seed.py"],
            sources: ["Sources", "Tests"], swiftSettings: swiftSettings("FuzzTests")))
}
