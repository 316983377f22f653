import Foundation
import Testing

/// The client's libraries are light to depend on, and their documentation compiles.
struct ClientTests {
    private static let ownModules = ["KafkaConnections", "KafkaClientCore", "MartletClient"]

    /// Every program that produces or consumes compiles all of these.
    @Test func itDependsOnNothingMore() {
        let expected: Set = [
            "Bytes", "CCurl", "CKerberos", "CLz4", "CMartletSystem", "COpenSSL", "CSnappy", "CZlib", "CZstd",
            "ClientMessages", "Clocks", "Cryptography", "HTTPClient", "KafkaClientCore", "KafkaConnections",
            "KafkaProtocol", "Kerberos", "MartletCollections", "Networking", "POSIXEventLoop", "PlainText", "Records",
            "SASL", "TLS", "TextFormats",
        ]
        #expect(ModuleGraph.current.allDependencies(of: "MartletClient") == expected)
    }

    @Test func itCompilesOnlyMessagesThatItUses() {
        let files = Repository.sources.filter { Self.ownModules.contains($0.module) }
        let used = Set(files.flatMap(\.tokens).map(\.text))
        let generated = Repository.sources.filter { $0.module == "ClientMessages" && $0.isGenerated }
        #expect(!generated.isEmpty)
        for file in generated {
            let messages = Repository.text(of: file.path).matches(of: /\npublic struct (\w+)/).map { String($0.1) }
            #expect(!used.isDisjoint(with: messages), "\(file) belongs in KafkaMessages")
        }
    }

    /// A module that needs a library's headers names their package in an `#error`.
    @Test func theManualNamesThePackagesThatItNeeds() {
        func packages(in path: String) -> [Substring] {
            Repository.text(of: path).matches(of: /sudo apt install ([\w -]+)/).flatMap { $0.1.split(separator: " ") }
        }
        let folders = ModuleGraph.current.allDependencies(of: "MartletClient").compactMap { Repository.modules[$0] }
        let needed = folders.filter { $0.hasPrefix("Sources/System/") }.flatMap { folder in
            let files = FileManager.default.subpaths(atPath: Repository.root.appending(path: folder).path) ?? []
            return files.filter { $0.hasSuffix(".h") || $0.hasSuffix(".c") }.flatMap { packages(in: "\(folder)/\($0)") }
        }
        #expect(needed.sorted() == ["liblz4-dev", "libsnappy-dev", "libssl-dev", "libzstd-dev", "zlib1g-dev"])
        let named = packages(in: "Sources/Client/MartletClient/MartletClient.docc/GettingStarted.md")
        #expect(named.sorted() == needed.sorted())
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
