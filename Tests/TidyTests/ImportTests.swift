import Testing

/// Package.swift says which module may know which. SwiftPM does not enforce that: it finds any module that happens to
/// be built already.
struct ImportTests {
    @Test func everyModuleIsDeclared() {
        #expect(!Repository.modules.isEmpty)
        #expect(Set(ModuleGraph.current.dependencies.keys) == Set(Repository.modules.keys))
        #expect(ModuleGraph.cores.isSubset(of: Repository.modules.keys))
    }

    @Test func everyImportIsAllowed() {
        for (module, files) in Dictionary(grouping: Repository.sources, by: \.module) {
            let dependencies = ModuleGraph.current.allDependencies(of: module).map(ModuleGraph.importedName)
            var allowed = Set(dependencies).union(["Swift", "Synchronization"])
            for (library, importers) in Exceptions.systemImports where importers.contains(module) {
                allowed.insert(library)
            }
            for file in files {
                for named in file.imports where !allowed.contains(named.module) {
                    Issue.record("\(file):\(named.line) \(module) may not import \(named.module)")
                }
            }
        }
    }

    @Test func noCoreKnowsTheEventLoop() {
        for core in ModuleGraph.cores {
            #expect(!ModuleGraph.current.allDependencies(of: core).contains("Runtime"), "\(core)")
        }
    }

    /// `Broker` is the exception, because it puts the features together.
    @Test func noLowerLayerDependsOnAFeature() {
        func modules(in layer: String) -> [String] {
            Repository.modules.filter { $0.value.hasPrefix("Sources/\(layer)/") }.map(\.key)
        }
        let features = modules(in: "Features")
        let lower = ["System", "Support", "Wire", "Storage", "Cluster", "Server"].flatMap(modules)
        #expect(features.contains("Mirroring"))
        #expect(lower.contains("BrokerCore"))
        for module in lower where module != "Broker" {
            #expect(ModuleGraph.current.allDependencies(of: module).intersection(features) == [], "\(module)")
        }
    }

    @Test func theManifestIsReadWithIndirectDependencies() {
        let graph = ModuleGraph(
            manifest: """
                cLibrary("System/A", links: ["z"]),
                library("Support/B", ["A"]),
                tests("Support/B", ["T"]),
                executable(
                    "Sources/CLI/C",
                    ["B", "D"]),
                """)
        #expect(graph.allDependencies(of: "C") == ["A", "B", "D"])
        #expect(graph.allDependencies(of: "A").isEmpty)
    }
}
