import Foundation
import Testing

/// The client's libraries are light to depend on, and their documentation compiles.
struct ClientTests {
    @Test func itNeedsNeitherTheServerNorLinuxNorSchemas() {
        let dependencies = ModuleGraph.current.allDependencies(of: "MartletClient")
        for folder in dependencies.compactMap({ Repository.modules[$0] }) {
            #expect(
                ["Client", "Wire", "Support", "System"].contains { folder.hasPrefix("Sources/\($0)/") }, "\(folder)")
        }
        #expect(dependencies.intersection(["AdminCore", "CMartletLinux", "CRe2", "Runtime"]) == [])
    }

    /// MartletTesting is left out, because it runs a broker.
    @Test(arguments: ModuleGraph.products.subtracting(["MartletTesting"]).sorted())
    func noProductCompilesTheServer(product: String) {
        let dependencies = ModuleGraph.current.allDependencies(of: product)
        #expect(dependencies.contains("Networking"), "the manifest was not understood")
        #expect(dependencies.intersection(["CMartletLinux", "Runtime"]) == [])
        for folder in dependencies.compactMap({ Repository.modules[$0] }) {
            #expect(!["Cluster", "Server", "Storage"].contains { folder.hasPrefix("Sources/\($0)/") }, "\(folder)")
        }
    }

    /// The manifests are built by Tests/Acceptance/clients/test_swift_client.py.
    @Test func everySnippetIsCompiled() throws {
        func squeezed(_ code: String) -> String {
            code.split(separator: "\n").filter { !$0.hasPrefix("import ") && !$0.hasPrefix("@testable") }.joined()
                .filter { !$0.isWhitespace }
        }
        let pages = try ModuleGraph.products.subtracting(["MartletTesting"]).flatMap { product in
            let catalog = "Sources/Client/\(product)/\(product).docc"
            return try FileManager.default.contentsOfDirectory(atPath: Repository.root.appending(path: catalog).path)
                .map { "\(catalog)/\($0)" }
        }
        let snippets = (pages + ["README.md", "README.ko.md", "Sources/Testing/MartletTesting/README.md"])
            .flatMap { Repository.text(of: $0).components(separatedBy: "```swift\n").dropFirst() }.map {
                $0.components(separatedBy: "```")[0]
            }
        let compiled = ["MartletClient", "MartletStreams"].map {
            squeezed(Repository.text(of: "Tests/Unit/Client/\($0)Tests/Snippets.swift"))
        }.joined()
        #expect(snippets.count > 10)
        #expect(snippets.filter { !$0.hasPrefix("// swift-tools-version") && !compiled.contains(squeezed($0)) } == [])
    }
}
