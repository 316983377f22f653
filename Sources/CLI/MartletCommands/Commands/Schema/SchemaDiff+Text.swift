import MartletArgumentParsing
import MartletPlainText
import MartletSchemaClient

extension SchemaDiff {
    /// The lines that differ, with three lines around them, who can read whom, and the warnings.
    func text(_ style: Style) -> String {
        let remarks = warnings.map { "warning: \($0.onOneLine)\n" }.joined()
        return changes(style) + "\n" + verdict("New readers", "old records", backward)
            + verdict("Old readers", "new records", forward) + remarks
    }

    private func changes(_ style: Style) -> String {
        let shown = Set(lines.indices.filter { lines[$0].change != .kept }.flatMap { $0 - 3...$0 + 3 })
        guard !shown.isEmpty else { return "The texts are the same.\n" }
        return lines.indices.filter(shown.contains).map { index in
            let (change, text) = lines[index]
            let gap = index > 0 && !shown.contains(index - 1) ? style.dim(" ...") + "\n" : ""
            let line =
                change == .removed ? style.red("-\(text)") : change == .added ? style.green("+\(text)") : " \(text)"
            return gap + line + "\n"
        }.joined()
    }

    private func verdict(_ readers: String, _ records: String, _ problems: [String]) -> String {
        if problems.isEmpty { return "\(readers) can read \(records).\n" }
        return "\(readers) cannot read \(records):\n" + problems.map { "  \($0.onOneLine)\n" }.joined()
    }
}
