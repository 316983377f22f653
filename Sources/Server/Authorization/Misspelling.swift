import MartletBytes
public import MartletMetadata

/// A sign that a name is not the one that its author meant. Names are compared byte by byte, so it would match nobody.
public enum Misspelling: Sendable, CustomStringConvertible {
    /// As in `User: eve`, or with the line break that ends a block of YAML.
    case invisibleCharacter
    /// As in `eve, mallory`.
    case list
    /// As in `eve*` and `Group:*`.
    case wildcard
    /// As in `CN=eve, O=shop` and `/O=shop/CN=eve`. The subject of a certificate is written as RFC 2253 says.
    case notationOfSubject
    /// As in `${USER}`, `"eve"` and `User:User:eve`.
    case templateRemnant

    /// nil if nothing suggests a mistake.
    public init?(of principal: Principal) {
        guard principal != .everybody else { return nil }
        self.init(ofName: principal.name.text)
    }

    /// For the name of a user, a client, a group, a transaction or a subject; nil if nothing suggests a mistake.
    public init?(ofName name: String) {
        let isPadded = name.first?.isWhitespace == true || name.last?.isWhitespace == true
        if isPadded
            || name.unicodeScalars.contains(where: { [.control, .format].contains($0.properties.generalCategory) })
        {
            self = .invisibleCharacter
        } else if ["${", "$(", "{{", "\"", "'", "[", "User:", "Group:"].contains(where: { name.hasPrefix($0) }) {
            self = .templateRemnant
        } else if name.hasSuffix("*") {
            self = .wildcard
        } else if name.contains("=") {
            // The subject of a certificate has commas, and may have a star, as in `CN=*.example.com,O=Shop\, Inc.`.
            let hasSpaces = name.replacing("\\,", with: "").contains(", ") || name.contains(" = ")
            guard hasSpaces || name.hasPrefix("/") else { return nil }
            self = .notationOfSubject
        } else if name.contains(",") || name.contains(";") {
            self = .list
        } else if name.contains("*") {
            self = .wildcard
        } else {
            return nil
        }
    }

    /// Whether a new rule with such a name is refused.
    ///
    /// Somebody may really be called `Doe, Jane`. A grant that misses is soon noticed, but a denial that misses is not.
    public func forbids(_ permission: AclPermission) -> Bool { permission == .deny || self == .invisibleCharacter }

    /// Whole sentences that say how to write the name.
    public var description: String {
        switch self {
        case .invisibleCharacter: "There must be no space before the name or after it, and no control character in it."
        case .list: "A comma or a semicolon does not separate names. Give each name by itself."
        case .wildcard: "A * in this name is no wildcard."
        case .notationOfSubject:
            "The subject of a certificate is written as CN=eve,O=shop, with no spaces around its commas and equals signs."
        case .templateRemnant:
            "The name begins with a quote, a bracket, a variable or a type, which would be part of it."
        }
    }
}

extension Principal {
    /// The name under which a cluster would keep this principal's password; nil for those who cannot have one.
    public var passwordUser: String? {
        // A name with = is the subject of a certificate.
        guard type == "User", self != .everybody, self != .anonymous, !name.text.contains("=") else { return nil }
        return name.text
    }
}
