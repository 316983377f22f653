import MartletAdminCore
import MartletHTTPServer
import MartletRegistryProtocol
import MartletSchemaClient
import MartletSchemaRegistry
import MartletTextFormats

/// Subjects and their versions. They are only read here; the registry's own API changes them.
enum SchemaEndpoints {
    static var all: [Endpoint] {
        [
            Endpoint(.get, path: "/schemas", kind: .schemas, parameters: listParameters, handler: list),
            Endpoint(.get, path: "/schemas/{subject}", kind: .schemas, parameters: ["version"], handler: show),
            Endpoint(.get, path: "/schemas/{subject}/diff", kind: .schemas, parameters: ["from", "to"], handler: diff),
        ]
    }

    private static func list(_ call: APICall, parameters: Parameters) throws {
        let registry = try call.caller.availableSchemas()
        let latest = { (subject: String) in try? registry.schema(subject, "latest") }
        let listing = try Listing<String>(
            parameters, names: { [$0] },
            keys: [
                "subject": SortKey.text,
                "version": { .number(latest($0)?.version) },
                "id": { .number(latest($0)?.id) },
                "type": { .text(latest($0)?.content.type.rawValue ?? "") },
            ])
        let subjects = listing.matching(try registry.subjects())
        let page = listing.page(of: subjects).compactMap(latest)
        call.respond(HTTPResponse(.list(page.map(summary), total: subjects.count, problems: [])))
    }

    private static func show(_ call: APICall, parameters: Parameters) throws {
        let registry = try call.caller.availableSchemas()
        let subject = call[path: "subject"]
        let version = try parameters.integer("version", in: 1...Int32.max)
        let schema = try registry.schema(subject, version?.description ?? "latest")
        let details = try JSON(members: [
            "schema": .string(laidOut(schema: schema.content.text)),
            "compatibility": .string(registry.compatibility(of: subject)),
            "versions": .array(registry.versions(of: subject).map(JSON.number)),
        ])
        call.respond(HTTPResponse(summary(schema).merging(details)))
    }

    private static func diff(_ call: APICall, parameters: Parameters) throws {
        let registry = try call.caller.availableSchemas()
        let subject = call[path: "subject"]
        let schemaOfParameter = { (name: String) in
            let version: Int32 = try parameters.integer(name, in: 1...Int32.max) ?? parameters.missing(name)
            let content = try registry.schema(subject, "\(version)").content
            return try registry.parse(content, of: subject, by: content.type.parse)
        }
        let diff = try SchemaDiff(from: schemaOfParameter("from"), to: schemaOfParameter("to"))
        call.respond(HTTPResponse(diff.json))
    }

    static func summary(_ schema: RegisteredSchema) -> JSON {
        JSON(members: [
            "subject": .string(schema.subject), "version": .integer(schema.version), "id": .integer(schema.id),
            "type": .string(schema.content.type.rawValue),
        ])
    }
}
