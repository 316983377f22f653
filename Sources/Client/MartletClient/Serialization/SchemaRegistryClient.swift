import AvroSchemas
import KafkaClientCore
import RegistryProtocol
import SchemaClient
import TextFormats

/// Looks up and registers schemas by Confluent's REST API, and caches them. It is ``KafkaClient/schemaRegistry``.
public struct SchemaRegistryClient: Sendable {
    /// Where a schema registry is. With HTTPS it is trusted as the brokers are, and gets their login unless it has its own.
    public struct Configuration: Sendable {
        /// Such as `http://localhost:8081`: `schema.registry.url`.
        public var url: String
        /// Whether a producer registers a schema that its subject lacks, by default true: `auto.register.schemas`.
        public var registersSchemas = true
        var properties: SecretProperties

        /// `login` is for HTTP's basic authentication: `basic.auth.user.info`.
        public init(url: String, login: (user: String, password: String)? = nil) {
            self.url = url
            properties = ["basic.auth.user.info": login.map { "\($0):\($1)" }]
        }

        func transport(_ settings: LoopSettings, tls: TLSOptions?) throws(KafkaError) -> HTTPTransport {
            try require(
                ["http://", "https://"].contains(where: url.hasPrefix) && !url.contains(","),
                "the schema registry needs one URL, with http:// or https://")
            do {
                let access = try RegistryAccess(to: url, security: settings.security) {
                    properties.values[$0] ?? tls?.properties.values[$0]
                }
                return HTTPTransport(url: url, timeout: settings.client.requestTimeout, access: access)
            } catch {
                throw KafkaError(.invalidArgument, "\(error)")
            }
        }
    }

    private struct Key<Name: Hashable & Sendable>: Hashable {
        let subject: String
        let name: Name
    }

    private static let maximumCachedSchemas = 1_000

    private let driver: DriverHandle<RegistryDriver>
    private let registersSchemas: Bool
    private let prefixes = Shared<[Key<String>: [UInt8]]>([:])
    private let schemas = Shared<[Key<SchemaIdentifier>: AvroSchema]>([:])

    init(_ driver: DriverHandle<RegistryDriver>, registersSchemas: Bool) {
        (self.driver, self.registersSchemas) = (driver, registersSchemas)
    }

    /// The bytes that name a schema before a payload.
    func prefix(for text: String, _ type: SchemaType, subject: String) async throws(KafkaError) -> [UInt8] {
        try await cached(Key(subject: subject, name: text), in: prefixes) { client in
            let schema = JSON(members: [
                "schemaType": type == .avro ? nil : .string(type.rawValue), "schema": .string(text),
            ])
            guard let id = try client.id(of: schema, in: subject, registering: registersSchemas) else {
                throw KafkaError(.notFound, "the schema is not registered under \(subject)")
            }
            return FramedPayload.prefix(id: id, messageIndexes: [])
        }
    }

    func avroSchema(_ identifier: SchemaIdentifier, subject: String) async throws(KafkaError) -> AvroSchema {
        try await cached(Key(subject: subject, name: identifier), in: schemas) { client in
            let response = try client.content(identifier, subject: subject)
            let content = try SchemaContent(response)
            guard content.type == .avro else {
                throw KafkaError(.serialization, "schema \(identifier) is \(content.type.rawValue), not Avro")
            }
            return try client.parse(content, of: response["subject"]?.stringValue ?? subject, by: AvroSchema.init)
        }
    }

    /// `RegistryClient` is synchronous. So `load` is interrupted at each new request, and runs again when the response is there.
    private func cached<Name, Value>(
        _ key: Key<Name>, in cache: Shared<[Key<Name>: Value]>, load: (RegistryClient) throws -> Value
    ) async throws(KafkaError) -> Value {
        if let known = cache.withLock({ $0[key] }) { return known }
        var responses: [RegistryDriver.Request: RegistryDriver.Response] = [:]
        while true {
            do {
                let value = try load(
                    RegistryClient { [responses] method, path, query, body in
                        let request = RegistryDriver.Request(method: method, path: path, query: query, body: body)
                        guard let response = responses[request] else { throw request }
                        return response
                    })
                cache.withLock {
                    if $0.count >= Self.maximumCachedSchemas { $0 = [:] }
                    $0[key] = value
                }
                return value
            } catch let request as RegistryDriver.Request {
                responses[request] = try await driver.call { $0.send(request, $1) }
            } catch let failure as SchemaFailure {
                throw KafkaError(
                    failure.code == .schemaNotFound ? .serialization : .rejected,
                    "the schema registry says: \(failure.message)")
            } catch {
                throw error as? KafkaError
                    ?? KafkaError(.malformedResponse, "the schema registry's response cannot be read: \(error)")
            }
        }
    }
}
