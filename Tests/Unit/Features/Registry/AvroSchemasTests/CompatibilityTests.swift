import MartletAvroSchemas
import MartletSchemaCore
import MartletTextFormats
import Testing

struct CompatibilityTests {
    @Test func rulesAreThoseOfJava() throws {
        for row in try table("pairs") {
            let rules = try row.schema("reader").incompatibilities(withWriter: row.schema("writer")).map(\.rule)
            if let expected = row["rules"]?.elements {
                #expect(rules == expected.compactMap(\.stringValue), "\(row)")
            } else {
                #expect(rules.contains("AMBIGUOUS_FIELD_ALIAS"), "\(row)")
            }
        }
    }

    @Test(arguments: ["'type':'bytes'", "'type':'fixed','name':'F','size':8"])
    func anotherScaleIsCompatibleWithAWarning(underlying: String) throws {
        func order(precision: Int, scale: Int) throws -> AvroSchema {
            let decimal = "{\(underlying),'logicalType':'decimal','precision':\(precision),'scale':\(scale)}"
            return try schema(record("Order", "'int'", array(record("Line", "['null',\(decimal)]"))))
        }
        let old = try order(precision: 9, scale: 2)
        let new = try order(precision: 9, scale: 4)
        #expect(new.incompatibilities(withWriter: old).isEmpty)
        let changes = new.warnings(since: old).map { $0.prefix { $0 != ";" } }
        #expect(changes == ["at Order.f1.f0, a decimal with the scale 2 becomes a decimal with the scale 4"])
        #expect(try order(precision: 12, scale: 2).warnings(since: old).isEmpty)
        #expect(try order(precision: 9, scale: 10).warnings(since: old).count == 1)
    }

    @Test func anotherUnitOfTimeGetsAWarning() throws {
        func time(_ unit: String) throws -> AvroSchema {
            try schema("[{'type':'long','logicalType':'timestamp-\(unit)'},{'type':'int','logicalType':'date'}]")
        }
        let changes = try time("micros").warnings(since: time("millis")).map { $0.prefix { $0 != ";" } }
        #expect(changes == ["at value, a timestamp-millis becomes a timestamp-micros"])
    }

    @Test func aChangeInsideAnOptionalRecordIsNamed() throws {
        func page(_ visitor: String) throws -> AvroSchema { try schema(record("Page", array("['null',\(visitor)]"))) }
        let old = try page(record("Visitor", "'int'"))
        let expected = Incompatibility(
            rule: "MISSING_UNION_BRANCH", path: "Page.f0[].f1",
            problem: "the reader needs the field f1, which has no default, and the writer does not write it",
            adviceForReader: quoted(
                "give the field f1 a 'default', or if it was renamed, put its old name in 'aliases'"),
            adviceForWriter: quoted("keep the field f1 until every reader has a 'default' for it"))
        #expect(try page(record("Visitor", "'int'", "'int'")).incompatibilities(withWriter: old) == [expected])
        #expect(try page(record("Visitor", "'int'", "'int','default':0")).incompatibilities(withWriter: old).isEmpty)
    }

    @Test func eachUseOfATypeHasItsOwnPath() throws {
        let writer = try schema(record("R", record("S", "['null','int']"), "'S'"))
        let found = try schema(record("R", record("S", "'int'"), "'S'")).incompatibilities(withWriter: writer)
        #expect(found.map(\.path) == ["R.f0.f0", "R.f1.f0"])
        #expect(found.first?.problem == "the reader expects int, but the writer may write null")
        #expect(found.first?.adviceForReader.hasPrefix("keep the type [null, int]") == true)
    }

    @Test func referencedTypesAreCompared() throws {
        func version(_ type: String) throws -> AvroSchema {
            try AvroSchema(quoted(array("'S'")), dependencies: [.init(name: "S", text: quoted(record("S", type)))])
        }
        #expect(try version("'int'").incompatibilities(withWriter: version("'long'")).map(\.path) == ["value[].f0"])
    }
}
