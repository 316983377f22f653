public import MartletBytes

/// The user who has last set or removed a setting of a group, as that user was at the time.
public struct SettingAuthor: Sendable, Equatable {
    public let principal: Principal
    /// Further principals whose ACLs count for the user.
    public let groups: [Principal]
    /// The ways in which an ACL may spell the client's IP address.
    public let hosts: [Name]
    public let clientID: Name
    /// Whether the user had SCRAM credentials.
    public let hadCredentials: Bool

    public init(principal: Principal, groups: [Principal], hosts: [Name], clientID: Name, hadCredentials: Bool) {
        self.principal = principal
        self.groups = groups
        self.hosts = hosts
        self.clientID = clientID
        self.hadCredentials = hadCredentials
    }
}

/// A setting of a group gets an author, or loses it if the author is nil.
public struct SettingAuthorRecord: Sendable, Equatable {
    public let group: Name
    public let setting: String
    public let author: SettingAuthor?

    public init(group: Name, setting: String, author: SettingAuthor?) {
        self.group = group
        self.setting = setting
        self.author = author
    }
}

// MARK: - Stored form

extension SettingAuthorRecord {
    func encode(into writer: inout ByteWriter) {
        writer.writeField(group.text)
        writer.writeField(setting)
        writer.write(author != nil)
        author?.encode(into: &writer)
    }

    init(from cursor: inout ByteCursor) throws(DecodeError) {
        group = Name(try cursor.field())
        setting = try cursor.field()
        let hasAuthor = try cursor.bool()
        author = hasAuthor ? try SettingAuthor(from: &cursor) : nil
    }
}

extension SettingAuthor {
    /// How many bytes the author takes in a record.
    public var encodedSize: Int {
        var writer = ByteWriter()
        encode(into: &writer)
        return writer.count
    }

    fileprivate func encode(into writer: inout ByteWriter) {
        writer.writeField(principal.description)
        writer.writeUnsignedVarint(UInt32(groups.count))
        for group in groups { writer.writeField(group.description) }
        writer.writeUnsignedVarint(UInt32(hosts.count))
        for host in hosts { writer.writeField(host.text) }
        writer.writeField(clientID.text)
        writer.write(hadCredentials)
    }

    fileprivate init(from cursor: inout ByteCursor) throws(DecodeError) {
        principal = try Self.readPrincipal(from: &cursor)
        groups = try cursor.elements(minimumSize: 2, Self.readPrincipal)
        hosts = try cursor.elements(minimumSize: 1) { cursor throws(DecodeError) in Name(try cursor.field()) }
        clientID = Name(try cursor.field())
        hadCredentials = try cursor.bool()
    }

    private static func readPrincipal(from cursor: inout ByteCursor) throws(DecodeError) -> Principal {
        guard let principal = Principal(try cursor.field()) else { throw .invalidText }
        return principal
    }
}
