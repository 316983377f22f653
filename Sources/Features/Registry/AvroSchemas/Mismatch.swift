import MartletSchemaCore

/// A reason why two types do not resolve. Only those that are reported are put into words.
struct Mismatch {
    enum Reason {
        case type
        case name
        case size(read: Int, written: Int)
        case symbols([ExactString])
        case missingField(ExactString)
        case ambiguous(ExactString, alias: ExactString)
        case missingBranch
        case tooComplex
    }

    private typealias Wording = (problem: String, forReader: String, forWriter: String)

    private let reason: Reason
    private let read: TypeID
    private let written: TypeID
    /// The writer's union, if the written type is a branch of one.
    private var writerUnion: TypeID?
    /// The way to the place in the data, with the innermost step first.
    var steps: [String] = []
    var isInReaderUnion = false

    init(_ reason: Reason, _ read: TypeID, _ written: TypeID) {
        self.reason = reason
        self.read = read
        self.written = written
    }

    func inWriterUnion(_ union: TypeID) -> Mismatch {
        var mismatch = self
        if steps.isEmpty { mismatch.writerUnion = union }
        return mismatch
    }

    func explained(reader: TypeGraph, writer: TypeGraph) -> Incompatibility {
        let wording = wording(reader, writer)
        return Incompatibility(
            rule: rule(reader), path: reader.path(steps), problem: wording.problem,
            adviceForReader: wording.forReader, adviceForWriter: wording.forWriter)
    }

    private func rule(_ reader: TypeGraph) -> String {
        switch reason {
        case .tooComplex: "SCHEMAS_TOO_COMPLEX"
        case .ambiguous: "AMBIGUOUS_FIELD_ALIAS"
        case _ where isInReaderUnion, .missingBranch: "MISSING_UNION_BRANCH"
        case .type: "TYPE_MISMATCH"
        case .name: "NAME_MISMATCH"
        case .size: "FIXED_SIZE_MISMATCH"
        case .symbols: "MISSING_ENUM_SYMBOLS"
        // Java compares an enum that has a default with the record that lacks the field.
        case .missingField: readsEnumWithDefault(reader) ? "TYPE_MISMATCH" : "READER_FIELD_MISSING_DEFAULT_VALUE"
        }
    }

    private func readsEnumWithDefault(_ reader: TypeGraph) -> Bool {
        if case .enumeration(let enumeration) = reader[read].shape { enumeration.defaultSymbol != nil } else { false }
    }

    private func wording(_ reader: TypeGraph, _ writer: TypeGraph) -> Wording {
        switch reason {
        case .type, .missingBranch: return typeWording(reader, writer)
        case .name: return nameWording(expected: reader[read].name, actual: writer[written].name)
        case .size(let read, let written):
            return (
                "the reader expects exactly \(read) bytes, but the writer writes \(written)",
                "keep the size \(written)", "keep the size \(read)"
            )
        case .symbols(let missing):
            let symbols = missing.listed(\.description)
            return (
                "the writer may write \(symbols), which the reader's \(reader.summary(of: read)) does not have",
                "keep \(symbols), or give the enum a \"default\" symbol that stands for unknown ones",
                "leave out \(symbols) until the enum of every reader has a \"default\" symbol"
            )
        case .missingField(let name):
            let remark = readsEnumWithDefault(reader) ? " of its own (that of its enum is for unknown symbols)" : ""
            return (
                "the reader needs the field \(name), which has no default, and the writer does not write it",
                "give the field \(name) a \"default\"\(remark), or if it was renamed, put its old name in \"aliases\"",
                "keep the field \(name) until every reader has a \"default\" for it"
            )
        case .ambiguous(let name, let alias) where name == alias:
            return (
                "the reader's field \(name) has its own name as an alias, so it matches the writer's field twice",
                "remove the alias \(alias)", "first register the reader's schema without the alias \(alias)"
            )
        case .ambiguous(let name, let alias):
            return (
                "one field of the reader matches two fields of the writer, \(name) and \(alias)",
                "remove the alias \(alias)", "rename one of the fields \(name) and \(alias)"
            )
        case .tooComplex:
            let advice = "use fewer or less deeply nested types"
            return ("the schemas of the reader and the writer are too complex to be compared", advice, advice)
        }
    }

    private func typeWording(_ reader: TypeGraph, _ writer: TypeGraph) -> Wording {
        let expected = reader.summary(of: read)
        let actual = writer.summary(of: written)
        let alternative = ", and put values of another type in a new field with a default"
        return (
            "the reader expects \(expected), but the writer \(writerUnion == nil ? "writes" : "may write") \(actual)",
            reader[read].kind == .union
                ? "add \(actual) to the union"
                : "keep the type \(writer.summary(of: writerUnion ?? written))\(alternative)",
            "keep the type \(expected)\(alternative)"
        )
    }

    private func nameWording(expected: FullName, actual: FullName) -> Wording {
        // An alias of a type in a namespace cannot name one in the null namespace.
        let canAlias = expected.namespace.isEmpty || !actual.namespace.isEmpty
        let problem = "the reader expects a type named \(expected), but the writer's is named \(actual)"
        if writerUnion != nil {
            return (problem, "keep the union with \(actual)", "keep the type \(expected), without a union")
        }
        return (
            problem,
            "keep the name \(actual.simple)" + (canAlias ? ", or add \"\(actual)\" to the type's \"aliases\"" : ""),
            "keep the name \(expected.simple)"
        )
    }
}
