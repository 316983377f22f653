import MartletPlainText
import MartletSchemaCore
import MartletTextFormats

/// How two schemas differ, and who can read whom.
package struct SchemaDiff {
    package enum Change: String { case kept, added, removed }

    /// The comparison takes quadratic time and memory. If more lines lie between the first and the last change, all count as changed.
    private static let maximumComparedLines = 4_000

    /// All lines of both schemas, laid out in the same way.
    package private(set) var lines: [(change: Change, text: Substring)] = []
    /// Why new readers cannot read old records; empty if they can.
    package let backward: [String]
    /// Why old readers cannot read new records.
    package let forward: [String]
    /// The changes that count as compatible, but can make a reader take a record for something else.
    package let warnings: [String]

    package init(from old: any ParsedSchema, to new: any ParsedSchema) {
        backward = Self.problems(reader: new, writer: old)
        forward = Self.problems(reader: old, writer: new)
        warnings = Self.warnings(from: old, to: new)
        let texts = [old, new].map { laidOut(schema: $0.canonicalText).split(separator: "\n") }
        // A line that only gains a comma, because another one follows it now, has not changed.
        let bare = texts.map { $0.map { $0.hasSuffix(",") ? $0.dropLast() : $0 } }
        let (removed, added) = Self.changedLines(from: bare[0][...], to: bare[1][...])
        var before = 0
        var after = 0
        while before < texts[0].count || after < texts[1].count {
            let change: Change = removed.contains(before) ? .removed : added.contains(after) ? .added : .kept
            lines.append((change, change == .removed ? texts[0][before] : texts[1][after]))
            if change != .added { before += 1 }
            if change != .removed { after += 1 }
        }
    }

    package var json: JSON {
        let rows = lines.map {
            JSON(members: ["change": .string($0.change.rawValue), "text": .string(String($0.text))])
        }
        return JSON(members: [
            "lines": .array(rows), "backward": .array(backward.map(JSON.string)),
            "forward": .array(forward.map(JSON.string)), "warnings": .array(warnings.map(JSON.string)),
        ])
    }

    private static func changedLines(from old: ArraySlice<Substring>, to new: ArraySlice<Substring>) -> (
        Set<Int>, Set<Int>
    ) {
        var old = old
        var new = new
        while !old.isEmpty, old.first == new.first {
            old = old.dropFirst()
            new = new.dropFirst()
        }
        while !old.isEmpty, old.last == new.last {
            old = old.dropLast()
            new = new.dropLast()
        }
        guard old.count + new.count <= maximumComparedLines else { return (Set(old.indices), Set(new.indices)) }
        var removed = Set<Int>()
        var added = Set<Int>()
        for change in new.difference(from: old) {
            switch change {
            case .remove(let offset, _, _): removed.insert(old.startIndex + offset)
            case .insert(let offset, _, _): added.insert(new.startIndex + offset)
            }
        }
        return (removed, added)
    }

    /// The `warnings` alone, without a comparison of the texts.
    package static func warnings<Schema: ParsedSchema>(from old: any ParsedSchema, to new: Schema) -> [String] {
        (old as? Schema).map { new.warnings(since: $0) } ?? []
    }

    private static func problems<Schema: ParsedSchema>(reader: Schema, writer: any ParsedSchema) -> [String] {
        (writer as? Schema).map { reader.incompatibilities(withWriter: $0).map { "at \($0.path), \($0.problem)" } }
            ?? ["the schemas are of different kinds"]
    }
}

/// A schema's text with line breaks, if it is JSON. It is the same schema, so it can be edited and registered.
package func indented(schema text: String) -> String { (try? JSON(Array(text.utf8)))?.indented(width: 100) ?? text }

/// A schema's text as it would stand in a file.
package func laidOut(schema text: String) -> String {
    let text = indented(schema: text)
    let lines = text.split(separator: "\n", omittingEmptySubsequences: false).dropLast(text.hasSuffix("\n") ? 1 : 0)
    return lines.map { $0.replacing("\t", with: "  ").onOneLine + "\n" }.joined()
}
