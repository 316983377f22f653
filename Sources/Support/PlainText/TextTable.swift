/// A table with headings. Each column is as wide as its widest cell.
package struct TextTable {
    private var rows: [[String]]
    private let indentation: String

    package init(_ headings: [String], indentation: Int = 0) {
        rows = [headings]
        self.indentation = String(repeating: " ", count: indentation)
    }

    package var isEmpty: Bool { rows.count == 1 }

    /// Adds a row. It must have one cell for each heading.
    package mutating func append(_ row: [String]) { rows.append(row.map(\.printable)) }

    package var text: String {
        let widths = rows[0].indices.map { column in rows.map { $0[column].count }.max() ?? 0 }
        var text = ""
        for row in rows {
            let cells = zip(row, widths).map { $0 + String(repeating: " ", count: $1 - $0.count) }
            var line = indentation + cells.joined(separator: "  ")
            while line.last == " " { line.removeLast() }
            text += line + "\n"
        }
        return text
    }
}
