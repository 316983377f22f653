import MartletDeclarations
import MartletRegistryProtocol
import MartletSchemaClient
import MartletTextFormats

extension RegistryClient {
    /// Reads what the registry has under the declared subjects, and has it check their schemas.
    ///
    /// - Throws: a `SchemaFailure` that names the line.
    func readSubjects(of input: ApplyInput) throws -> [String: ClusterState.Subject] {
        var subjects: [String: ClusterState.Subject] = [:]
        for declared in input.declarations.schemas {
            let name = declared.subject
            let referenced = declared.references.compactMap { subjects[$0.subject] }
            var subject = ClusterState.Subject()
            do {
                subject.latestVersion = try latestSchema(of: name)?.version
                if declared.compatibility != nil { subject.compatibility = try compatibility(of: name) }
                if let schema = input.schemas[name], referenced.allSatisfy(\.check.isRegistered) {
                    subject.check = try checkDeclared(schema, in: name)
                }
            } catch let failure as SchemaFailure {
                throw SchemaFailure(input.message(failure.singleLine, line: declared.line))
            }
            subjects[name] = subject
        }
        return subjects
    }

    private func checkDeclared(_ schema: JSON, in subject: String) throws -> ClusterState.Subject.Check {
        switch try check(schema, in: subject, allowsNewSubject: true) {
        case .alreadyRegistered(let known): .registered(version: known.version)
        case .compatible, .unknownSubject: .compatible
        case .incompatible(_, let reasons): .refused(reason: reasons.joined(separator: " "))
        }
    }
}

extension SchemaFailure {
    /// The message without its line breaks.
    var singleLine: String { message.split(whereSeparator: \.isWhitespace).joined(separator: " ") }

    /// Whether a change may have been made, because the registry has not responded, or with an error of its own.
    var isInDoubt: Bool {
        switch code {
        case nil, .storeFailed, .timedOut, .forwardingFailed: true
        default: false
        }
    }
}
