/// The targets in `Sources` and their dependencies, as Package.swift declares them.
struct ModuleGraph {
    /// The direct dependencies, by the name of the target.
    let dependencies: [String: Set<String>]

    static let current = ModuleGraph(manifest: Repository.text(of: "Package.swift"))

    /// The modules that decide. They do no I/O, and are given the time and randomness.
    static let cores: Set = [
        "Authorization", "AvroSchemas", "Balancing", "BrokerHealth", "Controller", "Coordination", "EtcdStore",
        "GroupCoordinator",
        "JSONSchemas", "KerberosPrincipals", "LagHistory", "MirrorController", "OpenIDConnect",
        "LogStorage", "MartletConfiguration", "Metadata", "Mirroring", "ObjectStorage", "Quotas", "Records",
        "RemoteStorage", "Replication", "SASL", "SchemaCore", "SchemaRegistry", "ShareDelivery",
        "ClientTelemetry", "OTLPMetrics", "RestartSafety", "Scrubbing",
        "TransactionCoordinator",
        "WriteAheadLog",
        "Declarations",
    ]

    /// The libraries that other packages use.
    static let products: Set = ["MartletAdmin", "MartletClient", "MartletSchemas", "MartletStreams", "MartletTesting"]

    init(manifest: String) {
        let declaration =
            /(?:[lL]ibrary\(\s*"|executable\(\s*"Sources)[\w\/]*\/(?<name>\w+)"(?:,\s*\[(?<list>[^\]]*)\])?/
        var dependencies: [String: Set<String>] = [:]
        for target in manifest.matches(of: declaration) {
            let names = (target.list ?? "").matches(of: /\w+/).map { String($0.output) }
            dependencies[String(target.name)] = Set(names)
        }
        self.dependencies = dependencies
    }

    /// The name by which code imports a target. See `moduleName` in Package.swift.
    static func importedName(of target: String) -> String {
        if target.prefixMatch(of: /C?Martlet/) != nil { return target }
        return target.prefixMatch(of: /C[A-Z]/) == nil ? "Martlet" + target : "CMartlet" + target.dropFirst()
    }

    /// The direct and indirect dependencies of a target.
    func allDependencies(of target: String) -> Set<String> {
        var found: Set<String> = []
        var unvisited = [target]
        while let next = unvisited.popLast() {
            let new = dependencies[next, default: []].subtracting(found)
            found.formUnion(new)
            unvisited += new
        }
        return found
    }
}
