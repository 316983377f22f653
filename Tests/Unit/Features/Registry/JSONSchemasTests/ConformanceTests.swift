import Foundation
import MartletJSONSchemas
import MartletSchemaCore
import MartletTestSupport
import MartletTextFormats
import Testing

/// Runs the cases of other projects, if environment variables name checkouts of them.
struct ConformanceTests {
    /// The groups that need the content of a meta-schema. Each must have a case that fails.
    private static let knownDifferences: Set = [
        "validate definition against metaschema", "remote ref, containing refs itself",
        "schema that uses custom metaschema with with no validation vocabulary",
    ]
    private static let optionalFiles: Set = [
        "anchor.json", "bignum.json", "cross-draft.json", "dynamicRef.json", "ecmascript-regex.json",
        "float-overflow.json", "id.json",
        "non-bmp-regex.json", "refOfUnknownKeyword.json", "unknownKeyword.json", "dependencies-compatibility.json",
    ]

    @Test(
        .needs(.jsonSchemaSuite),
        arguments: [
            ("draft4", "draft-04"), ("draft6", "draft-06"), ("draft7", "draft-07"), ("draft2019-09", "draft/2019-09"),
            ("draft2020-12", "draft/2020-12"),
        ])
    func officialSuite(folder: String, draft: String) throws {
        let root = try ExternalPath.jsonSchemaSuite.path()
        let remotes = try files(in: root + "/remotes").map {
            SchemaDependency(name: "http://localhost:1234/" + $0, text: try read("\(root)/remotes/\($0)").description)
        }
        let dialect = JSON.Member("$schema", .string("https://json-schema.org/\(draft)/schema"))
        for part in [folder, folder + "/optional"] {
            var (total, failed) = (0, 0)
            for file in try files(in: "\(root)/tests/\(part)")
            where part == folder ? !file.contains("/") : Self.optionalFiles.contains(file) {
                for group in try #require(read("\(root)/tests/\(part)/\(file)").elements) {
                    let (name, source) = (
                        try #require(group["description"]?.stringValue), try #require(group["schema"])
                    )
                    let text = (source.members.map { JSON.object([dialect] + $0) } ?? source).description
                    let parsed = try JSONSchema(text, dependencies: text.contains("localhost") ? remotes : [])
                    let cases = try group.elements(of: "tests")
                    let failures = try cases.filter {
                        (parsed.refusal(of: try #require($0["data"]).serialized) == nil) != $0["valid"]?.boolValue
                    }
                    #expect(failures.isEmpty != Self.knownDifferences.contains(name), "\(file), \(name): \(failures)")
                    #expect(parsed.rules(brokenBy: parsed) == [], "\(file), \(name)")
                    total += cases.count
                    failed += failures.count
                }
            }
            #expect(total > 0)
            print("\(part): \(total - failed) of \(total) cases pass")
        }
    }

    /// Confluent lists harmless changes too, and Martlet adds the causes within combined schemas.
    @Test(
        .needs(.confluentSource), arguments: ["diff-schema-examples", "diff-combined-schema-examples"],
        ["", "-2020-12"])
    func confluentExamples(name: String, suffix: String) throws {
        let folder = try ExternalPath.confluentSource.path() + "/json-schema-provider/src/test/resources"
        let rules = try table("compatibility").flatMap { try $0.elements(of: "backward") + $0.elements(of: "forward") }
        // One of the files has trailing commas.
        let text = try String(contentsOfFile: "\(folder)/\(name)\(suffix).json", encoding: .utf8)
            .replacingOccurrences(of: #",(?=\s*\n\s*[}\]])"#, with: "", options: .regularExpression)
        let examples = try #require(JSON(Array(text.utf8)).elements)
        for example in examples {
            let found = try schema(example["update_schema"]).rules(brokenBy: schema(example["original_schema"]))
            let changes = try example.elements(of: "changes").compactMap { $0.stringValue?.prefix { $0 != " " } }
            let expected = Set(changes.map(String.init)).intersection(rules.compactMap(\.stringValue))
            #expect(found.isEmpty == example["compatible"]?.boolValue, "\(found) for \(example)")
            #expect(expected.isSubset(of: found) && expected.isEmpty == found.isEmpty, "\(found) for \(example)")
        }
        print("\(name)\(suffix): \(examples.count) pairs")
    }

    private func files(in folder: String) throws -> [String] {
        try FileManager.default.subpathsOfDirectory(atPath: folder).filter { $0.hasSuffix(".json") }.sorted()
    }

    private func read(_ path: String) throws -> JSON { try JSON(Array(Data(contentsOf: URL(filePath: path)))) }
}
