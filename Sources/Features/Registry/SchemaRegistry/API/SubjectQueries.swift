import MartletBytes
import MartletCollections
import MartletRegistryProtocol
import MartletTextFormats

/// Responds to the requests that list contexts, subjects and versions, or name a version.
struct SubjectQueries {
    private let call: RegistryCall
    private let includesDeleted: Bool
    private let wantsOnlyDeleted: Bool
    private var image: RegistryImage { call.image }

    init(_ call: RegistryCall) {
        self.call = call
        wantsOnlyDeleted = call.flag("deletedOnly")
        includesDeleted = wantsOnlyDeleted || call.flag("deleted")
    }

    func contexts() -> RegistryDecision {
        var contexts = image.contexts
        if !call.sees(.allContexts) { contexts.formIntersection(image.subjects.keys.filter(call.sees).map(\.context)) }
        let names = ([SubjectName.defaultContext] + contexts.sorted()).map(\.text)
        return call.respond(list: names.filter { $0.hasPrefix(call.parameter("contextPrefix") ?? "") }, JSON.string)
    }

    func subjects() -> RegistryDecision {
        let isOfContext = call.request.segments.first == "contexts"
        let subjects = subjects(orPrefix: isOfContext ? "" : ":*:").filter { subject in
            let isLive = image.subjects[subject]?.contains { !$0.value.isDeleted } ?? false
            return isLive ? !wantsOnlyDeleted : includesDeleted
        }
        return call.respond(list: subjects) { .string($0.description) }
    }

    func schemas() -> RegistryDecision {
        let count = call.flag("latestOnly") ? 1 : Int.max
        let versions = subjects(orPrefix: "").flatMap { listed($0).suffix(count) }
        return call.respond(list: versions) { call.describe($0, $0.content) }
    }

    func versions() throws(RegistryError) -> RegistryDecision {
        let versions = try existing().filter { !wantsOnlyDeleted || $0.isDeleted }
        return call.respond(list: versions) { .integer($0.key.version) }
    }

    func version() throws(RegistryError) -> RegistryDecision { try respond(try named()) }

    func text() throws(RegistryError) -> RegistryDecision {
        RegistryDecision(response: RegistryResponse(body: Array(try call.formatted(try named()).text.utf8)))
    }

    func referrers() throws(RegistryError) -> RegistryDecision {
        let key = try call.version(of: [call.subject], includingDeleted: true).key
        let visible = image.referrers(to: [key]).filter { call.sees($0.key.subject) }
        let ids = visible.filter { includesDeleted || !$0.isDeleted }.map(\.id.number)
        return call.respond(list: Set(ids).sorted()) { .integer($0) }
    }

    /// The latest version whose metadata has each property that a `key` and a `value` name.
    func latestWithMetadata() throws(RegistryError) -> RegistryDecision {
        let query = call.request.query
        let wanted = zip(query.filter { $0.name == "key" }, query.filter { $0.name == "value" })
        let found = try existing().last { version in
            wanted.allSatisfy { version.content.contract.metadata?.properties[$0.value] == $1.value }
        }
        guard let found else { throw RegistryError(.schemaNotFound, "Schema not found") }
        return try respond(found)
    }

    private func respond(_ version: SchemaVersion) throws(RegistryError) -> RegistryDecision {
        call.respond(call.describe(version, try call.formatted(version)))
    }

    private func named() throws(RegistryError) -> SchemaVersion {
        try call.version(of: call.searched(for: call.subject), includingDeleted: includesDeleted)
    }

    private func listed(_ subject: SubjectName) -> [SchemaVersion] {
        image.versions(of: subject, includingDeleted: includesDeleted)
    }

    private func existing() throws(RegistryError) -> [SchemaVersion] {
        let versions = listed(call.subject)
        guard !versions.isEmpty else { throw .notFound(call.subject) }
        return versions
    }

    private func subjects(orPrefix standard: String) -> [SubjectName] {
        let prefix = SubjectName(call.parameter("subjectPrefix") ?? standard, in: call.context)
        return image.subjects.keys.filter(prefix.isPrefix).filter(call.sees).sorted()
    }
}
