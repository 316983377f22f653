import MartletAdminCore
import MartletHTTPServer
import MartletRegistryProtocol
import MartletRegistryService
import MartletSchemaClient
import MartletSchemaRegistry
import MartletTextFormats

/// Checks and registers schemas, and sets compatibility levels. The registry makes each change by its own rules.
enum SchemaChangeEndpoints {
    private static let schemaParameters = ["type", "schema", "references"]
    private static let maximumReferences = 1_000

    static var all: [Endpoint] {
        [
            Endpoint(
                .post, path: "/schemas/{subject}/check", kind: .schemas, parameters: schemaParameters, handler: check),
            Endpoint(
                .post, path: "/schemas/{subject}/versions", kind: .schemas, parameters: schemaParameters,
                handler: register),
        ]
            + compatibilityEndpoints(at: "/schemas/{subject}/compatibility")
            + compatibilityEndpoints(at: "/registry/compatibility")
    }

    // MARK: New versions

    private static func register(_ call: APICall, parameters: Parameters) throws {
        let change = try RegistryChange.register(schema(in: parameters), in: call.subject())
        try call.apply(change) { response in
            call.respond(HTTPResponse(SchemaEndpoints.summary(try RegisteredSchema(response))))
        }
    }

    private static func check(_ call: APICall, parameters: Parameters) throws {
        let subject = try call.subject()
        let schema = try schema(in: parameters)
        call.respondFromRegistryThread { registry in
            // This comes first, so that nothing is parsed for a user who may not read the subject.
            let latest = try registry.latestSchema(of: subject)
            let content = try SchemaContent(schema)
            let proposed = try registry.parse(content, of: subject, by: content.type.parse)
            let verdict = try registry.check(schema, in: subject, allowsNewSubject: true)
            // A stored schema that cannot be parsed is among the verdict's reasons, if it matters.
            let previous = latest.flatMap { try? registry.parse($0.content, of: $0.subject, by: $0.content.type.parse) }
            let details = try JSON(members: [
                "compatibility": .string(registry.compatibility(of: subject)),
                "mode": .string(registry.mode(of: subject)),
                "latestVersion": .nullable(latest?.version),
                "diff": previous.map { SchemaDiff(from: $0, to: proposed).json } ?? JSON.null,
            ])
            return try json(of: verdict).merging(details)
        }
    }

    private static func json(of verdict: SchemaCheck) throws -> JSON {
        switch verdict {
        case .alreadyRegistered(let known):
            JSON(members: ["result": .string("unchanged"), "version": .integer(known.version), "reasons": .array([])])
        case .compatible: JSON(members: ["result": .string("compatible"), "reasons": .array([])])
        case .incompatible(_, let reasons):
            JSON(members: ["result": .string("incompatible"), "reasons": .strings(reasons)])
        case .unknownSubject(let failure): throw failure
        }
    }

    /// Returns the schema of a request as the body of the registry's API.
    private static func schema(in parameters: Parameters) throws -> JSON {
        let types = SchemaType.allCases.map { (name: $0.rawValue, value: $0) }
        let type: SchemaType = try parameters.choice("type", among: types) ?? parameters.missing("type")
        let text = try parameters.requiredText("schema")
        let references = try parameters.list("references", of: "references", atMost: maximumReferences, read: reference)
        return JSON(members: [
            "schemaType": .string(type.rawValue),
            "schema": .string(text),
            "references": .array((references ?? []).map(\.json)),
        ])
    }

    private static func reference(_ json: JSON) throws -> SchemaReference {
        let members = try Parameters(json, known: ["name", "subject", "version"])
        let latest: Int32 = -1
        return try SchemaReference(
            name: members.requiredText("name"), subject: members.requiredText("subject"),
            version: members.integer("version", in: 1...Int32.max) ?? latest)
    }

    // MARK: Compatibility levels

    private static func compatibilityEndpoints(at path: String) -> [Endpoint] {
        [
            Endpoint(.get, path: path, kind: .schemas, handler: showCompatibility),
            Endpoint(.put, path: path, kind: .schemas, parameters: ["compatibility"], handler: setCompatibility),
            Endpoint(.delete, path: path, kind: .schemas, handler: resetCompatibility),
        ]
    }

    private static func showCompatibility(_ call: APICall, parameters _: Parameters) throws {
        let subject = try configuredSubject(of: call)
        let level = try call.caller.availableSchemas().compatibility(of: subject)
        let isSet = call.caller.registry?.setsCompatibility(of: subject) == true
        call.respond(HTTPResponse(JSON(members: ["compatibility": .string(level), "default": .bool(!isSet)])))
    }

    private static func setCompatibility(_ call: APICall, parameters: Parameters) throws {
        let levels = CompatibilityLevel.allCases.map { (name: $0.rawValue, value: $0) }
        let level: CompatibilityLevel =
            try parameters.choice("compatibility", among: levels) ?? parameters.missing("compatibility")
        try call.apply(.setCompatibility(level, of: configuredSubject(of: call))) { _ in call.respond(.noContent) }
    }

    private static func resetCompatibility(_ call: APICall, parameters _: Parameters) throws {
        let registry = try call.caller.availableSchemas()
        // An old image may lack the level that is to be removed, or settings that have to stay.
        guard call.caller.registry?.isCurrent == true else {
            throw Problem(.serviceUnavailable, detail: "the leader of the topic _schemas does not respond")
        }
        guard let change = try registry.compatibilityReset(of: configuredSubject(of: call)) else {
            return call.respond(.noContent)
        }
        try call.apply(change) { _ in call.respond(.noContent) }
    }

    /// Returns the subject of the path; nil for the path of the whole registry.
    private static func configuredSubject(of call: APICall) throws -> String? {
        call.request.http.parameters["subject"] == nil ? nil : try call.subject()
    }
}

extension APICall {
    /// Returns the subject that the path names.
    ///
    /// - Throws: if it is empty. The registry skips empty segments, so the request would reach another of its routes.
    func subject() throws(Problem) -> String {
        let subject = self[path: "subject"]
        guard !subject.isEmpty else { throw Problem(.badRequest, detail: "the name of the subject is empty") }
        return subject
    }
}
