import MartletBytes
import MartletCollections
import MartletRegistryProtocol
import MartletTextFormats

/// Responds to the requests that name a schema by its id or its GUID.
struct SchemaQueries {
    private let call: RegistryCall
    /// What the parameter `subject` names, or else the context.
    private let subject: SubjectName
    private var image: RegistryImage { call.image }

    init(_ call: RegistryCall) {
        self.call = call
        subject = call.image.resolvingAlias(SubjectName(call.parameter("subject") ?? "", in: call.context))
    }

    func byID() throws(RegistryError) -> RegistryDecision {
        let version = try named()
        var decision = try respond(version)
        // Otherwise the subject may just have got the id in another context.
        decision.isFinal = subject.isContext || version.key.subject == subject
        return decision
    }

    func textByID() throws(RegistryError) -> RegistryDecision {
        RegistryDecision(response: RegistryResponse(body: Array(try call.formatted(try named()).text.utf8)))
    }

    func subjectsOfID() throws(RegistryError) -> RegistryDecision {
        call.respond(list: Set(try uses().map(\.subject)).sorted()) { .string($0.description) }
    }

    func versionsOfID() throws(RegistryError) -> RegistryDecision { call.respond(list: try uses().sorted(), \.json) }

    func byGUID() throws(RegistryError) -> RegistryDecision {
        guard let version = try idsWithGUID().first.flatMap(call.visibleVersion) else { throw notFound }
        var decision = try respond(version)
        decision.isFinal = true
        return decision
    }

    func idsOfGUID() throws(RegistryError) -> RegistryDecision {
        call.respond(list: try idsWithGUID()) {
            JSON(members: ["context": .string($0.context.text), "id": .integer($0.number)])
        }
    }

    private func respond(_ version: SchemaVersion) throws(RegistryError) -> RegistryDecision {
        // A client needs the context in order to follow references.
        let tellsSubject = version.key.subject == subject || !version.key.subject.isInDefaultContext
        let highest = call.flag("fetchMaxId") ? image.highestIDs[version.id.context] : nil
        return call.respond(
            try (tellsSubject ? version.key.json + JSON(members: ["deleted": .bool(version.isDeleted)]) : .null)
                + call.formatted(version).json
                + JSON(members: ["guid": .string(version.guid.hyphenated), "maxId": highest.map { .integer($0) }]))
    }

    private var notFound: RegistryError { RegistryError(.schemaNotFound, "Schema \(call.arguments[0]) not found") }

    /// A version with the id that the path names. The parameter `subject` chooses among the contexts; it need not have
    /// the id, because deserializers name the subject of the topic that they read, to which records may have been copied.
    private func named() throws(RegistryError) -> SchemaVersion {
        guard let number = Int32(call.arguments[0]) else { throw RegistryError(.noSuchPath, "HTTP 404 Not Found") }
        if !subject.isContext {
            for subject in call.searched(for: subject) {
                let id = SchemaID(context: subject.context, number: number)
                if let version = image.versions(of: subject, with: id).first { return version }
            }
        }
        guard let version = call.visibleVersion(with: SchemaID(context: subject.context, number: number)) else {
            throw notFound
        }
        return version
    }

    private func uses() throws(RegistryError) -> [VersionKey] {
        let includesDeleted = call.flag("deleted")
        return (image.uses[try named().id]?.values ?? []).filter { includesDeleted || !$0.isDeleted }.map(\.key)
            .filter { call.sees($0.subject) }
    }

    private func idsWithGUID() throws(RegistryError) -> [SchemaID] {
        guard let guid = UUID(hyphenated: call.arguments[0]),
            let ids = image.idsByGUID[guid]?.filter({ call.visibleVersion(with: $0) != nil }), !ids.isEmpty
        else { throw notFound }
        return ids.sorted { ($0.context, $0.number) < ($1.context, $1.number) }
    }
}
