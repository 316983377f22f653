import MartletSchemaCore
import MartletTextFormats

/// A refusal, with the `error_code` of Confluent's REST API. Some clients compare the messages of the 404 codes too.
public struct RegistryError: Error, Equatable, Sendable, CustomStringConvertible {
    public enum Code: Int, Sendable {
        case badRequest = 400
        case unauthorized = 401
        case noSuchPath = 404
        case methodNotAllowed = 405
        case forbidden = 40301
        case subjectNotFound = 40401
        case versionNotFound = 40402
        case schemaNotFound = 40403
        case subjectSoftDeleted = 40404
        case subjectNotSoftDeleted = 40405
        case versionSoftDeleted = 40406
        case versionNotSoftDeleted = 40407
        case noSubjectConfiguration = 40408
        case noSubjectMode = 40409
        case incompatibleSchema = 40901
        case invalidSchema = 42201
        case invalidVersion = 42202
        case invalidCompatibilityLevel = 42203
        case invalidMode = 42204
        case notPermitted = 42205
        case referenceExists = 42206
        case invalidSubject = 42208
        case schemaTooLarge = 42209
        case invalidRuleSet = 42210
        case contextNotEmpty = 42211
        case storeFailed = 50001
        case timedOut = 50002
        case forwardingFailed = 50003
        case unknownLeader = 50004
    }

    public let code: Code
    public let message: String
    public var description: String { message }

    public init(_ code: Code, _ message: String) {
        self.code = code
        self.message = message
    }

    package init(_ error: SchemaError) {
        self =
            error.isTemporary
            ? RegistryError(.storeFailed, "The schema cannot be parsed now: \(error)")
            : RegistryError(.invalidSchema, "Invalid schema: \(error)")
    }

    package static func notFound(_ subject: SubjectName) -> RegistryError {
        RegistryError(.subjectNotFound, "Subject '\(subject)' not found.")
    }
}

extension JSON {
    /// The member with this name as `convert` reads it; nil if it is missing or null.
    package func member<Value>(_ name: String, _ convert: (JSON) -> Value?) throws(RegistryError) -> Value? {
        guard let member = self[name], member != .null else { return nil }
        guard let value = convert(member) else {
            throw RegistryError(.badRequest, "\"\(name)\" cannot be \(member.description.prefix(80))")
        }
        return value
    }

    /// The same for a member that has to be there.
    package func required<Value>(_ name: String, _ convert: (JSON) -> Value?) throws(RegistryError) -> Value {
        guard let value = try member(name, convert) else { throw RegistryError(.badRequest, "\"\(name)\" is missing") }
        return value
    }

    /// Confluent's registry takes numbers in quotes too, and some clients send them.
    package var int32Value: Int32? { integerValue.flatMap { Int32(exactly: $0) } ?? stringValue.flatMap { Int32($0) } }

    package var asObject: JSON? { members == nil ? nil : self }
}
