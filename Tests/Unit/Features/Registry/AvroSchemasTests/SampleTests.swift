import MartletSchemaCore
import MartletTextFormats
import Testing

@testable import MartletAvroSchemas

struct SampleTests {
    /// Returns the sample after checking that it encodes to a valid payload.
    private func validSample(of schema: AvroSchema) throws -> JSON {
        let sample = schema.sample(messageIndexes: [])
        #expect(sample.problem == nil, "\(schema.canonicalText)")
        let value = try #require(sample.value, "\(schema.canonicalText)")
        try schema.validate(schema.encode(value))
        return value
    }

    @Test func theSchemasOfTheTablesHaveValidSamples() throws {
        var schemas = try table("payloads").map { try $0.schema("schema") }
        schemas += try table("pairs").flatMap { try [$0.schema("reader"), $0.schema("writer")] }
        for row in try table("texts") where row["canonical"]?.stringValue != nil {
            let texts = row["dependencies"]?.elements?.compactMap(\.stringValue) ?? []
            let dependencies = texts.map { SchemaDependency(name: "", text: $0) }
            schemas.append(try AvroSchema(#require(row["text"]?.stringValue), dependencies: dependencies))
        }
        var seen: Set<String> = []
        for schema in schemas where seen.insert(schema.canonicalText).inserted {
            if hasValues(schema.graph) {
                _ = try validSample(of: schema)
            } else {
                #expect(schema.sample(messageIndexes: []).problem != nil, "\(schema.canonicalText)")
            }
        }
    }

    /// A record that has to contain itself has no value, and neither has an empty union or enum.
    private func hasValues(_ graph: TypeGraph) -> Bool {
        var inhabited: Set<TypeID> = []
        for _ in graph.types {
            let found = graph.types.indices.filter { id -> Bool in
                switch graph[id].shape {
                case .record(let record): return record.fields.allSatisfy { inhabited.contains($0.type) }
                case .union(let union): return !inhabited.isDisjoint(with: union.branches)
                case .enumeration(let enumeration): return !enumeration.symbols.isEmpty
                case .primitive, .fixed, .array, .map: return true
                }
            }
            inhabited = Set(found)
        }
        return inhabited.contains(graph.root)
    }

    @Test(arguments: [
        ("['null','string']", "'text'"),
        ("{'type':'enum','name':'E','symbols':['NEW','PAID']}", "'NEW'"),
        ("{'type':'map','values':'double'}", "{'key':1.5}"),
        ("{'type':'int','logicalType':'date'}", "'2026-01-01'"),
        ("{'type':'long','logicalType':'timestamp-millis'}", "'2026-01-01T12:00:00.000Z'"),
        ("{'type':'bytes','logicalType':'decimal','precision':2,'scale':2}", "'0.00'"),
        ("{'type':'fixed','name':'F','size':16,'logicalType':'uuid'}", "'123e4567-e89b-12d3-a456-426614174000'"),
        (record("Node", "['null','Node']", array("'Node'"), "['Node','int']"), "{'f0':null,'f1':[],'f2':1}"),
        // A bare object would be taken for the record.
        (
            "[{'type':'map','values':'int'},{'type':'record','name':'R','fields':[{'name':'key','type':'string'}]}]",
            "{'map':{'key':1}}"
        ),
    ])
    func samplesShowTheType(text: String, expected: String) throws {
        #expect(try validSample(of: schema(text)) == json(expected))
    }

    /// A record whose value has 2 to the power of `levels` leaves, unless `wrap` lets the fields be left out.
    private func doubling(levels: Int, wrap: (String) -> String) throws -> AvroSchema {
        let text = (1...levels).reduce(record("R0", "'int'")) { inner, level in
            record("R\(level)", wrap(inner), wrap("'R\(level - 1)'"))
        }
        return try schema(text)
    }

    @Test func aLargeSampleGivesWayToAMinimalOne() throws {
        let schema = try doubling(levels: 30) { union(["'null'", $0]) }
        #expect(try validSample(of: schema) == json("{'f0':null,'f1':null}"))
    }

    @Test func aSchemaWithoutASmallValueSaysSo() throws {
        let schemas = try [
            doubling(levels: 30) { $0 },
            schema(record("Endless", "'Endless'")),
            schema("{'type':'fixed','name':'F','size':2000000000}"),
        ]
        for schema in schemas {
            let sample = schema.sample(messageIndexes: [])
            #expect(sample.value == nil)
            #expect(sample.problem == "no value of at most 64 KiB and 32 levels was found")
        }
    }
}
