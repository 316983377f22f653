import MartletSchemaCore

/// How the types of two fields differ. The raw value is the name of the rule.
enum TypeChange: String {
    /// Between a scalar, a message, a group and a map.
    case kind = "FIELD_KIND_CHANGED"
    case scalar = "FIELD_SCALAR_KIND_CHANGED"
    case name = "FIELD_NAMED_TYPE_CHANGED"
}

/// The words for each rule.
extension Incompatibility {
    static func packageChanged(reader: String, writer: String) -> Self {
        func named(_ package: String) -> String { package.isEmpty ? "no package" : "the package \(package)" }
        return Self(
            rule: "PACKAGE_CHANGED", path: "package",
            problem: "the reader has \(named(reader)) and the writer \(named(writer)), so all their messages differ",
            adviceForReader: "declare \(named(writer)), as before",
            adviceForWriter: "declare \(named(reader)), as before")
    }

    static func messageRemoved(_ message: Message) -> Self {
        Self(
            rule: "MESSAGE_REMOVED", path: message.localName,
            problem: "the writer may send the message \(message.localName), which the reader does not declare",
            adviceForReader: "keep the message under this name, and mark it with \"option deprecated = true;\"",
            adviceForWriter: "declare the new message in a file of its own, and import that")
    }

    static func typeChanged(
        _ change: TypeChange, _ field: Field, in message: Message, reader: String, writer: String
    ) -> Self {
        Self(
            rule: change.rawValue, path: path(field, message),
            problem: "the writer writes field \(field.number) as \(writer), but the reader reads it as \(reader)",
            adviceForReader: "keep the type \(writer), and add a field with a new number for the \(reader)",
            adviceForWriter: "keep the type \(reader), and add a field with a new number for the \(writer)")
    }

    static func labelChanged(_ field: Field, in message: Message, reader: Field.Label, writer: Field.Label) -> Self {
        Self(
            rule: "FIELD_NUMERIC_LABEL_CHANGED", path: path(field, message),
            problem: "field \(field.number) is \(writer) for the writer but \(reader) for the reader, "
                + "so they disagree on how many values it has",
            adviceForReader: "keep the field \(writer)", adviceForWriter: "keep the field \(reader)")
    }

    static func requiredFieldAdded(_ field: Field, in message: Message) -> Self {
        Self(
            rule: "REQUIRED_FIELD_ADDED", path: path(field, message),
            problem: "the reader requires field \(field.number), which the writer never writes",
            adviceForReader: "make the new field optional", adviceForWriter: "keep the required field")
    }

    static func requiredFieldRemoved(_ field: Field, in message: Message) -> Self {
        Self(
            rule: "REQUIRED_FIELD_REMOVED", path: path(field, message),
            problem: "the writer declares field \(field.number) as required, but the reader does not have it",
            adviceForReader: "keep the required field", adviceForWriter: "make the new field optional")
    }

    static func oneofFieldRemoved(_ field: Field, from oneof: String, in message: Message) -> Self {
        Self(
            rule: "ONEOF_FIELD_REMOVED", path: path(field, message),
            problem: "the writer may choose field \(field.number) in the oneof \(oneof.prefix(100)), "
                + "and the reader would think that nothing was chosen",
            adviceForReader: "keep the field, and mark it with [deprecated = true]",
            adviceForWriter: "add the new field outside the oneof")
    }

    /// `plainFields` is the number of the oneof's fields that the writer has outside of any oneof.
    static func merged(
        _ first: Field, _ second: Field, into oneof: String, in message: Message, plainFields: Int
    ) -> Self {
        Self(
            rule: plainFields > 1 ? "MULTIPLE_FIELDS_MOVED_TO_ONEOF" : "FIELD_MOVED_TO_EXISTING_ONEOF",
            path: "\(message.localName).\(oneof)",
            problem: "the writer may set both \(first.name) and \(second.name), "
                + "but the reader has them in a oneof and would keep only one",
            adviceForReader: "leave the existing fields where they were, and give the oneof fields with new numbers",
            adviceForWriter: "keep the fields together in the oneof \(oneof)")
    }

    static func reservedNumberReused(_ field: Field, in message: Message) -> Self {
        let advice = "keep \(field.number) reserved, and give the field a number that was never used"
        return Self(
            rule: "RESERVED_NUMBER_REUSED", path: path(field, message),
            problem: "an earlier version reserves the number \(field.number), "
                + "so old records may have something else under it",
            adviceForReader: advice, adviceForWriter: advice)
    }

    static func tooComplex(at message: Message) -> Self {
        let advice = "let the fields keep the packages of their types"
        return Self(
            rule: "TOO_COMPLEX", path: message.localName,
            problem: "too many messages of the same name from different packages would have to be compared",
            adviceForReader: advice, adviceForWriter: advice)
    }

    private static func path(_ field: Field, _ message: Message) -> String { "\(message.localName).\(field.name)" }
}
