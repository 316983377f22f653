import MartletBytes
import MartletPlainText

/// Offsets of groups as `kafka-consumer-groups` exports them: lines of `topic,partition,offset`, or of
/// `group,topic,partition,offset` where it exported several groups. Fields may stand in double quotes.
///
/// Names come from other clients, and a spreadsheet runs a cell that begins with `=`, `+`, `-` or `@`. Such a name gets an
/// apostrophe in front, which reading removes again.
package enum OffsetFile {
    package struct Problem: Error, Equatable, CustomStringConvertible {
        /// The number of the line, from 1.
        let line: Int
        package let message: String
        package var description: String { "line \(line): \(message)" }
    }

    /// - Parameter group: begins each line, for a file that has several groups.
    package static func text(_ moves: [OffsetMove], group: String? = nil) -> String {
        let prefix = group.map { "\(quoted($0))," } ?? ""
        return moves.map { "\(prefix)\(quoted($0.partition.topic)),\($0.partition.partition),\($0.to)\n" }.joined()
    }

    /// Reads the offsets of one group; lines of other groups are skipped.
    ///
    /// - Parameter needsGroups: whether each line has to name its group, because the file is read for several.
    package static func offsets(
        _ text: String, of group: String, needsGroups: Bool = false
    ) throws(Problem) -> [TopicPartition: Int64] {
        var offsets: [TopicPartition: Int64] = [:]
        for (index, line) in text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).enumerated() {
            guard var fields = fields(line) else { throw Problem(line: index + 1, message: "a quote is not closed") }
            // A spreadsheet saves empty rows and columns as commas.
            while fields.last?.isEmpty == true { fields.removeLast() }
            if fields.isEmpty { continue }
            fields = fields.map { $0.hasPrefix("'") && isFormula($0) ? String($0.dropFirst()) : $0 }
            if needsGroups, fields.count != 4 {
                throw Problem(line: index + 1, message: "for several groups, a line is group,topic,partition,offset")
            }
            if fields.count == 4 {
                guard fields.removeFirst() == group else { continue }
            }
            guard fields.count == 3, !fields[0].isEmpty, let partition = Int32(fields[1]), partition >= 0,
                let offset = Int64(fields[2]), offset >= 0
            else {
                throw Problem(
                    line: index + 1, message: "this is neither topic,partition,offset nor group,topic,partition,offset")
            }
            offsets[TopicPartition(topic: fields[0], partition: partition)] = offset
        }
        return offsets
    }

    /// Apostrophes are skipped, so that a name that has one in front of a formula is read back whole.
    private static func isFormula(_ name: String) -> Bool {
        let first = name.unicodeScalars.first { $0 != "'" && !$0.properties.isWhitespace }
        return first.map("=+-@".unicodeScalars.contains) ?? false
    }

    private static func quoted(_ name: String) -> String {
        let field = isFormula(name) ? "'" + name : name
        // Spreadsheets of some countries begin a new cell at a semicolon or a tab.
        guard field.unicodeScalars.contains(where: "\",;\t\n\r".unicodeScalars.contains) else { return field }
        return "\"\(field.map { $0 == "\"" ? "\"\"" : String($0) }.joined())\""
    }

    /// The fields of a line; nil if a quote is not closed. Spreadsheets also save semicolons or tabs between them.
    private static func fields(_ line: Substring) -> [String]? {
        let separator = [",", ";", "\t"].first { fields(line, separatedBy: $0)?.count ?? 0 >= 3 }
        return fields(line, separatedBy: separator ?? ",")
    }

    /// Spaces around a field are not part of it.
    private static func fields(_ line: Substring, separatedBy separator: Character) -> [String]? {
        var fields: [String] = []
        var field = ""
        var isQuoted = false
        var rest = line
        while let character = rest.popFirst() {
            switch character {
            case "\"" where isQuoted && rest.first == "\"":
                field.append("\"")
                rest.removeFirst()
            case "\"": isQuoted.toggle()
            case separator where !isQuoted:
                fields.append(field.trimmingSpace)
                field = ""
            default: field.append(character)
            }
        }
        fields.append(field.trimmingSpace)
        return isQuoted ? nil : fields
    }
}
