import MartletBytes
import MartletCollections
import MartletRegistryProtocol
import MartletTextFormats

/// Reads another registry through Confluent's REST API: it makes the requests, and handles the responses.
///
/// That API does not tell what has changed. So a reading begins with two small requests, for the subjects and for the next id, and
/// lists everything only if their responses are new.
public struct RegistrySurvey: Sendable {
    public typealias Response = (status: Int, body: [UInt8])

    private enum Query: Sendable {
        case subjects
        case nextID(Int32)
        case contexts
        /// Older registries do not mark deleted versions, so those are found by a second list without them.
        case schemas(Name, includesDeleted: Bool, offset: Int, limit: Int)
        case configuration(SubjectName)
        /// Permanently deleted schemas may have had higher ids than those in the list.
        case highestID(SchemaID)
    }

    /// The most that the responses of one reading may have together.
    private static let maximumBytes = 512 << 20
    private static let queriesAtOnce = 8
    /// Confluent's registry responds with at most so many schemas.
    private static let pageSize = 1_000

    /// What the last complete listing has found.
    public private(set) var image = RegistryImage()
    /// Rises with each complete listing.
    public private(set) var revision: Int64 = 0
    private var queries: ArraySlice<Query> = []
    private var subjects: [UInt8]?
    private var isListing = false
    private var isStale = true
    private var bytes = 0
    private var found: [VersionKey: SchemaVersion] = [:]
    private var live: Set<VersionKey> = []
    private var records: [RegistryRecord] = []

    public init() {}

    /// - Parameter isThorough: whether all is listed in any case, which also finds deleted versions and changed settings.
    public mutating func begin(isThorough: Bool) {
        isStale = isStale || isThorough
        bytes = 0
        queries = [.subjects]
        if let id = image.nextID(in: SubjectName.defaultContext) { queries.append(.nextID(id)) }
    }

    /// What to GET next, behind the registry's URL; nothing when the reading is complete.
    public var paths: [String] { queries.prefix(RegistrySurvey.queriesAtOnce).map(path) }

    /// Handles the responses to `paths`. After an error this value must be discarded.
    ///
    /// - Throws: `RegistryError` if a response is an error or malformed, or all together exceed `maximumBytes`.
    public mutating func receive(_ responses: [Response]) throws(RegistryError) {
        for response in responses {
            guard let query = queries.popFirst() else { break }
            bytes += response.body.count + 1_024
            guard bytes <= RegistrySurvey.maximumBytes else {
                throw RegistryError(.schemaTooLarge, "its responses have more than 512 MiB")
            }
            try receive(response, to: query)
        }
        guard queries.isEmpty else { return }
        if isListing { return try complete() }
        if isStale {
            isListing = true
            queries = [.contexts]
        }
    }

    private func path(of query: Query) -> String {
        switch query {
        case .subjects: "/subjects"
        case .nextID(let id): "/schemas/ids/\(id)"
        case .contexts: "/contexts"
        case .schemas(let context, let includesDeleted, let offset, let limit):
            "/schemas?deleted=\(includesDeleted)&offset=\(offset)&limit=\(limit)"
                + parameter("subjectPrefix", naming: context)
        case .configuration(let scope):
            "/config" + (scope.description.isEmpty ? "" : "/" + scope.description.percentEncoded)
        case .highestID(let id): "/schemas/ids/\(id.number)?fetchMaxId=true" + parameter("subject", naming: id.context)
        }
    }

    private func parameter(_ name: String, naming context: Name) -> String {
        context == SubjectName.defaultContext ? "" : "&\(name)=" + ":\(context):".percentEncoded
    }

    private mutating func receive(_ response: Response, to query: Query) throws(RegistryError) {
        let json = response.status == 200 ? try? JSON(response.body) : nil
        let failure = RegistryError(
            .forwardingFailed,
            "it responds to GET \(path(of: query)) with status \(response.status)"
                + ([401, 403].contains(response.status) ? "; the login is basic.auth.user.info in --from-config" : "")
                + (response.status == 200 ? ", but not as a schema registry does" : ""))
        switch query {
        case .subjects:
            guard json?.elements != nil else { throw failure }
            isStale = isStale || subjects != response.body
            subjects = response.body
        case .nextID: isStale = isStale || json != nil
        case .contexts:
            guard response.status < 500 else { throw failure }
            let names = (json?.elements ?? []).compactMap(\.stringValue).map { Name($0) }
            for name in Set(names + [SubjectName.defaultContext]).sorted() {
                queries.append(.schemas(name, includesDeleted: true, offset: 0, limit: RegistrySurvey.pageSize))
            }
        case .schemas(let context, let includesDeleted, let offset, let limit):
            if response.status == 422, limit > 1 {
                return queries.append(
                    .schemas(context, includesDeleted: includesDeleted, offset: offset, limit: limit / 10))
            }
            guard let page = json?.elements else { throw failure }
            // A registry that does not know these parameters returns the same again.
            if try receive(page, includesDeleted: includesDeleted), page.count == limit {
                queries.append(
                    .schemas(context, includesDeleted: includesDeleted, offset: offset + limit, limit: limit))
            } else if includesDeleted {
                queries.append(.schemas(context, includesDeleted: false, offset: 0, limit: limit))
                requestSettings(in: context)
            }
        case .configuration(let scope):
            // Whoever may read only some subjects may not read the settings of the whole registry.
            guard json != nil || response.status == 404 || response.status == 403 && scope.isContext else {
                throw failure
            }
            if let json { records.append(.configuration(scope, try SubjectConfiguration(json))) }
        case .highestID(let id):
            if let highest = json?["maxId"]?.int32Value { records.append(.highestIDs([id.context: highest])) }
        }
    }

    /// Returns whether the page had something new.
    private mutating func receive(_ page: [JSON], includesDeleted: Bool) throws(RegistryError) -> Bool {
        let before = found.count + live.count
        for item in page {
            let key = VersionKey(
                subject: SubjectName(try item.required("subject", \.stringValue)),
                version: try item.required("version", \.int32Value))
            if includesDeleted { found[key] = try RegistryRecord.version(key, item) } else { live.insert(key) }
        }
        return found.count + live.count > before
    }

    private mutating func requestSettings(in context: Name) {
        let versions = found.values.filter { $0.id.context == context }
        guard let any = versions.first else { return }
        let scopes = Set(versions.map(\.key.subject) + [any.key.subject.wholeContext])
        queries += [.highestID(any.id)] + scopes.sorted().map { .configuration($0) }
    }

    private mutating func complete() throws(RegistryError) {
        let versions = found.values.sorted { $0.key < $1.key }.map {
            RegistryRecord.schema($0.key, live.contains($0.key) ? $0 : $0.softDeleted)
        }
        image = RegistryImage()
        for record in versions + records { try image.apply(record) }
        found = [:]
        live = []
        records = []
        isListing = false
        isStale = false
        revision += 1
    }
}
