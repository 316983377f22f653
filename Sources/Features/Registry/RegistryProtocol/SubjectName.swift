public import MartletBytes

/// A subject in its context, written `:.context:name`, or just `name` in the default context.
///
/// With an empty name it stands for the context itself, which has a configuration and a mode too.
public struct SubjectName: Hashable, Sendable {
    public static let defaultContext: Name = "."
    /// In a search, stands for every context.
    package static let anyContext: Name = "*"
    /// Has the configuration and the mode for contexts without their own.
    package static let allContexts = SubjectName(context: ".__GLOBAL", name: "")

    public let context: Name
    package let name: Name

    package init(context: Name, name: Name) {
        self.context = context
        self.name = name
    }

    /// - Parameter context: applies if the text names none.
    public init(_ text: String, in context: Name = SubjectName.defaultContext) {
        let bytes = text.utf8
        guard bytes.starts(with: ":.".utf8) || bytes.starts(with: ":*:".utf8) else {
            self.init(context: context, name: Name(text))
            return
        }
        let named = bytes.dropFirst().prefix { $0 != UInt8(ascii: ":") }
        self.init(
            context: Name(String(decoding: named, as: UTF8.self)),
            name: Name(String(decoding: bytes.dropFirst(named.count + 2), as: UTF8.self)))
    }

    /// The context that a path calls `name`, `.name` or `:.name:`.
    package static func context(inPath text: String) -> Name {
        SubjectName(text.hasPrefix(":.") ? text : text.hasPrefix(".") ? ":" + text : ":." + text).context
    }

    package var isContext: Bool { name.isEmpty }
    package var isInDefaultContext: Bool { context == SubjectName.defaultContext }
    package var wholeContext: SubjectName { SubjectName(context: context, name: "") }

    /// Whether `subject` is this subject, or lies in the context that this name stands for.
    package func covers(_ subject: SubjectName) -> Bool { isContext ? subject.context == context : subject == self }

    package func isPrefix(of subject: SubjectName) -> Bool {
        (context == SubjectName.anyContext || context == subject.context)
            && subject.name.text.utf8.starts(with: name.text.utf8)
    }

    /// Whether anything may be stored under this name.
    package var isValid: Bool {
        context != SubjectName.anyContext && name != "__GLOBAL" && name != "__EMPTY"
            && !(isInDefaultContext && SubjectName(name.text) != self)
            && !description.unicodeScalars.contains { $0.value < 0x20 || (0x7F...0x9F).contains($0.value) }
    }
}

extension SubjectName: Comparable, CustomStringConvertible {
    public static func < (left: SubjectName, right: SubjectName) -> Bool {
        (left.context, left.name) < (right.context, right.name)
    }

    public var description: String { isInDefaultContext ? name.text : ":\(context):\(name)" }
}

/// One version of a subject.
package struct VersionKey: Hashable, Comparable, Sendable, CustomStringConvertible {
    package let subject: SubjectName
    package let version: Int32

    package init(subject: SubjectName, version: Int32) {
        self.subject = subject
        self.version = version
    }

    package static func < (left: VersionKey, right: VersionKey) -> Bool {
        (left.subject, left.version) < (right.subject, right.version)
    }

    package var description: String { "version \(version) of '\(subject)'" }
}
