import MartletBytes
import MartletCollections
import MartletRegistryProtocol
import MartletTextFormats

/// What a mirror stores here so that this registry has the schemas of another one, with their ids and versions.
///
/// Nothing is taken back: what the source has deleted permanently stays, because mirrored records may name it.
public struct RegistryMirror {
    private let source: RegistryImage
    /// Replaces the source's default context.
    private let context: Name
    private let topicName: (String) -> String

    /// - Parameter topicName: gives the name that a topic of the source has here.
    public init(of source: RegistryImage, into context: String, topicName: @escaping (String) -> String) {
        self.source = source
        self.context = Name(context)
        self.topicName = topicName
    }

    /// Whether the source's schemas can keep their contexts: the target has none, or only some that the source has too,
    /// and the mirror would undo no deletion and no setting of a subject.
    public static func fitsAsItIs(_ source: RegistryImage, into target: RegistryImage) -> Bool {
        // Clients may still have an id of a permanently deleted schema in their caches.
        target.highestIDs.allSatisfy { $1 <= source.highestIDs[$0] ?? 0 }
            && target.subjects.values.allSatisfy { versions in
                versions.values.allSatisfy { own in
                    source[own.key].map {
                        $0.id == own.id && $0.content == own.content && ($0.isDeleted || !own.isDeleted)
                    } ?? false
                }
            }
            && target.configurations.allSatisfy { target.subjects[$0] == nil || source.configurations[$0] == $1 }
    }

    /// The requests that store what `target` lacks, in their order.
    ///
    /// - Parameters:
    ///   - topics: The mirrored topics, by their names here.
    ///   - promoted: the mirrored topics that are this cluster's own topics now. So are the subjects of their keys and values: these keep
    ///     their settings and deletions, and only get the versions that mirrored records or schemas may need.
    /// - Throws: if an id or a version would mean two things.
    public func requests(for target: RegistryImage, topics: [String], promoted: [String]) throws(RegistryError)
        -> [RegistryRequest]
    {
        if let key = source.disputed.min() {
            throw RegistryError(.notPermitted, "at the source, \(key) is damaged, or has the id of another schema")
        }
        let own = RegistryMirror.subjectNames(of: promoted)
        let all = versions
        let referenced = Set(all.flatMap(\.referenced))
        let known = target.highestIDs
        let versions = all.filter { version in
            guard own.contains(version.key.subject.name) else { return true }
            let isNeeded = version.id.number > known[version.id.context] ?? 0 || referenced.contains(version.key)
            return target[version.key] == nil && isNeeded
        }
        try requireClearLookups(of: versions, in: target, topics: topics)
        let contexts = Set(versions.map(\.id.context)).sorted().map { RegistryRecord.context($0, exists: true) }
        let highest = source.highestIDs.compactMap { context, id in place(of: context).map { ($0, id) } }
        let records =
            [.highestIDs(Dictionary(highest, uniquingKeysWith: max))] + contexts + configurations(except: own)
            + versions.map { .schema($0.key, $0) }
        return MirroredSchemaRecords.requests(storing: try MirroredSchemaRecords(over: target).unknown(in: records))
    }

    // MARK: Names

    private static func subjectNames(of topics: [String]) -> Set<Name> {
        Set(topics.flatMap { [Name($0 + "-key"), Name($0 + "-value")] })
    }

    /// nil for a context that has passed this mirror before: two clusters that mirror each other would nest theirs for ever.
    private func place(of other: Name) -> Name? {
        if context == SubjectName.defaultContext { return other }
        if other == SubjectName.defaultContext { return context }
        let hasPassed = (other.text + ".").contains(context.text + ".")
        return hasPassed || other == SubjectName.allContexts.context ? nil : Name(context.text + other.text)
    }

    /// A subject of a topic's keys or values follows the topic's name. It keeps its own name too if a schema refers to it, because
    /// a changed reference would change that schema's GUID.
    private func names(of subject: SubjectName, isReferenced: Bool) -> [SubjectName] {
        guard let context = place(of: subject.context) else { return [] }
        let name = subject.name.text
        let renamed = ["-key", "-value"].first(where: name.hasSuffix).map {
            topicName(String(name.dropLast($0.count))) + $0
        }
        return Set([renamed ?? name] + (isReferenced ? [name] : [])).sorted().map {
            SubjectName(context: context, name: Name($0))
        }
    }

    private var subjects: [(source: SubjectName, here: SubjectName)] {
        let referenced = Set(source.referring.values.flatMap(\.referenced).map(\.subject))
        return source.subjects.keys.sorted().flatMap { subject in
            names(of: subject, isReferenced: referenced.contains(subject)).map { (subject, $0) }
        }
    }

    // MARK: Records

    /// By id, so that a schema comes after those that it refers to.
    private var versions: [SchemaVersion] {
        subjects.flatMap { subject, here in
            source.versions(of: subject, includingDeleted: true).map { version in
                var content = version.content
                content.references = content.references.map(moved)
                return SchemaVersion(
                    VersionKey(subject: here, version: version.key.version), id: version.id.number, content,
                    guid: content.references == version.content.references ? version.guid : nil,
                    isDeleted: version.isDeleted)
            }
        }.sorted { ($0.id.number, $0.key) < ($1.id.number, $1.key) }
    }

    private func moved(_ reference: SchemaReference) -> SchemaReference {
        let subject = SubjectName(reference.subject)
        guard reference.subject.hasPrefix(":."), let context = place(of: subject.context), context != subject.context
        else { return reference }
        return SchemaReference(
            name: reference.name, subject: SubjectName(context: context, name: subject.name).description,
            version: reference.version)
    }

    private func configurations(except own: Set<Name>) -> [RegistryRecord] {
        let contexts = Set(source.subjects.keys.map(\.wholeContext)).sorted().compactMap { scope -> RegistryRecord? in
            let settings = source.configuration(for: scope)
            guard let context = place(of: scope.context), settings != SubjectConfiguration() else { return nil }
            return .configuration(SubjectName(context: context, name: ""), settings)
        }
        // An alias has settings, and no versions.
        let others = source.configurations.keys.filter { !$0.isContext && source.subjects[$0] == nil }.sorted()
        let all = subjects + others.flatMap { subject in names(of: subject, isReferenced: false).map { (subject, $0) } }
        // If two subjects get one name, they must not overwrite each other's settings in turns.
        var seen: Set<SubjectName> = []
        return contexts
            + all.filter { !own.contains($0.1.name) && seen.insert($0.1).inserted }.map {
                .configuration($0.1, source.configurations[$0.0])
            }
    }

    /// A deserializer names its topic's subject, and gets the schema from the first context in which that subject has the id.
    private func requireClearLookups(of versions: [SchemaVersion], in target: RegistryImage, topics: [String])
        throws(RegistryError)
    {
        let names = RegistryMirror.subjectNames(of: topics)
        let earlier = ([SubjectName.defaultContext] + target.contexts.sorted()).filter { $0 < context }
        for version in versions where version.id.context == context && names.contains(version.key.subject.name) {
            for other in earlier {
                let subject = SubjectName(context: other, name: version.key.subject.name)
                let found = target.versions(of: subject, with: SchemaID(context: other, number: version.id.number))
                guard let own = found.first, own.content != version.content else { continue }
                throw RegistryError(
                    .notPermitted,
                    "the id \(own.id.number) means two things to a reader of the mirrored topic: \(own.key) here is another schema; "
                        + "delete that subject here permanently, or give the topics a --prefix")
            }
        }
    }
}
