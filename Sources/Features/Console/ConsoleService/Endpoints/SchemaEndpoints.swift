import Admin
import HTTPServer
import RegistryProtocol
import SchemaClient
import SchemaRegistry
import TextFormats

/// Schemas are only read here. The registry's own API changes them.
enum SchemaEndpoints {
    static var all: [Endpoint] {
        [
            Endpoint(.get, "/schemas", .schemas, takes: listParameters, list),
            Endpoint(.get, "/schemas/{subject}", .schemas, takes: ["version"], show),
            Endpoint(.get, "/schemas/{subject}/diff", .schemas, takes: ["from", "to"], diff),
        ]
    }

    private static func list(_ call: APICall, _ parameters: Parameters) throws {
        let registry = try call.caller.availableSchemas()
        let latest = { (subject: String) in try? registry.schema(subject, "latest") }
        let listing = try Listing<String>(
            parameters, names: { [$0] },
            keys: [
                "subject": SortKey.text, "version": { .number(latest($0)?.version) }, "id": { .number(latest($0)?.id) },
                "type": { .text(latest($0)?.content.type.rawValue ?? "") },
            ])
        let subjects = listing.matching(try registry.subjects())
        call.respond(
            HTTPResponse(
                .list(listing.page(of: subjects).compactMap(latest).map(summary), total: subjects.count, problems: [])))
    }

    private static func show(_ call: APICall, _ parameters: Parameters) throws {
        let (registry, subject) = (try call.caller.availableSchemas(), call["subject"])
        let schema = try registry.schema(
            subject, parameters.integer("version", in: 1...Int32.max).map { "\($0)" } ?? "latest")
        let details = try JSON(members: [
            "schema": .string(laidOut(schema: schema.content.text)),
            "compatibility": .string(registry.compatibility(of: subject)),
            "versions": .array(registry.versions(of: subject).map(JSON.number)),
        ])
        call.respond(HTTPResponse(summary(schema).merging(details)))
    }

    private static func diff(_ call: APICall, _ parameters: Parameters) throws {
        let (registry, subject) = (try call.caller.availableSchemas(), call["subject"])
        let sides = try ["from", "to"].map { name in
            let version: Int32 = try parameters.integer(name, in: 1...Int32.max) ?? parameters.missing(name)
            let content = try registry.schema(subject, "\(version)").content
            return try registry.parse(content, of: subject, by: content.type.parse)
        }
        call.respond(HTTPResponse(SchemaDiff(from: sides[0], to: sides[1]).json))
    }

    private static func summary(_ schema: RegisteredSchema) -> JSON {
        JSON(members: [
            "subject": .string(schema.subject), "version": .integer(schema.version), "id": .integer(schema.id),
            "type": .string(schema.content.type.rawValue),
        ])
    }
}
