public import MartletBytes
import MartletRegistryProtocol
import MartletTextFormats

/// A schema as one version of a subject.
public final class SchemaVersion: Sendable {
    let key: VersionKey
    let id: SchemaID
    public let guid: UUID
    public let content: SchemaContent
    /// After a soft deletion the id can still be looked up, so that stored records stay readable.
    let isDeleted: Bool

    init(_ key: VersionKey, id: Int32, _ content: SchemaContent, guid: UUID? = nil, isDeleted: Bool = false) {
        self.key = key
        self.id = SchemaID(context: key.subject.context, number: id)
        self.guid = guid ?? content.guid
        self.content = content
        self.isDeleted = isDeleted
    }

    var softDeleted: SchemaVersion { SchemaVersion(key, id: id.number, content, guid: guid, isDeleted: true) }

    var referenced: [VersionKey] { content.references.map { $0.target(from: id.context) } }

    /// The members that say where the schema is registered.
    var place: JSON { key.json + JSON(members: ["id": .integer(id.number)]) }
}

extension VersionKey {
    var json: JSON { JSON(members: ["subject": .string(subject.description), "version": .integer(version)]) }
}
