import Foundation
import Testing

/// MartletClient is light to depend on, and its documentation compiles.
struct ClientTests {
    @Test func itImportsNothingOfTheServer() {
        let schemas: Set = ["AvroSchemas", "JSONSchemas", "RegistryProtocol", "SchemaCore"]
        for module in ModuleGraph.current.allDependencies(of: "MartletClient").subtracting(schemas) {
            guard let folder = Repository.modules[module] else { continue }
            #expect(
                ["Client", "Wire", "Support", "System"].contains { folder.hasPrefix("Sources/\($0)/") }, "\(folder)")
        }
    }

    /// SwiftPM refuses two targets of one name. These are from swift-log, swift-metrics, swift-collections, swift-system and SwiftNIO.
    @Test func noTargetHasTheNameOfACommonOne() {
        let taken =
            /_.*|C?NIO.*|.*Module|(InMemory)?Logging|(Core)?Metrics(TestKit)?|(Bit|Ordered|HashTree|Sorted)?Collections|CSystem|SystemPackage|Atomics/
        #expect(Repository.modules.keys.filter { $0.wholeMatch(of: taken) != nil } == [])
    }

    /// The manifest is built by Tests/Acceptance/clients/test_swift_client.py.
    @Test func everySnippetIsCompiled() throws {
        func squeezed(_ code: String) -> String {
            code.split(separator: "\n").filter { !$0.hasPrefix("import ") }.joined().filter { !$0.isWhitespace }
        }
        let catalog = "Sources/Client/MartletClient/MartletClient.docc"
        let pages = try FileManager.default.contentsOfDirectory(atPath: Repository.root.appending(path: catalog).path)
            .map { "\(catalog)/\($0)" }
        let snippets = (pages + ["README.md", "README.ko.md", "Sources/Testing/MartletTesting/README.md"])
            .flatMap { Repository.text(of: $0).components(separatedBy: "```swift\n").dropFirst() }.map {
                $0.components(separatedBy: "```")[0]
            }
        let compiled = squeezed(Repository.text(of: "Tests/Unit/Client/MartletClientTests/Snippets.swift"))
        #expect(snippets.count > 10)
        #expect(snippets.filter { !$0.hasPrefix("// swift-tools-version") && !compiled.contains(squeezed($0)) } == [])
    }
}
