/// A table with headings. Each column is as wide as its widest cell, unless the table has to fit a width.
package struct TextTable {
    /// What becomes of a table that is too wide. Numbers always stay whole.
    package enum Overflow {
        /// Long cells lose their middle. If that is not enough, the last columns with a heading are left out.
        case shorten
        /// Long cells continue on further lines.
        case wrap
        /// The last column, which has sentences, goes below its row. The others are shortened.
        case lastColumnBelow
    }

    private static let gap = "  "
    /// A longer cell, such as a list of thousands of names, does not widen the other rows.
    private static let widestPadding = 256

    private var rows: [[String]]
    private let indentation: String
    private let overflow: Overflow

    package init(_ headings: [String], indentation: Int = 0, overflow: Overflow = .shorten) {
        rows = [headings]
        self.overflow = overflow
        self.indentation = String(repeating: " ", count: indentation)
    }

    package var isEmpty: Bool { rows.count == 1 }

    /// Adds a row. It must have one cell for each heading.
    package mutating func append(_ row: [String]) { rows.append(row.map(\.onOneLine)) }

    package var text: String { text(width: .max) }

    /// The lines, and a note if columns are left out.
    package func text(width: Int) -> String {
        let (lines, hidden) = layout(width: width)
        let note = "(not shown: \(hidden.joined(separator: ", ")); add '| cat' to see all)"
        return (lines + (hidden.isEmpty ? [] : note.wrapped(to: width))).map { $0 + "\n" }.joined()
    }

    /// - Returns: the lines, and the headings of the columns that are left out.
    package func layout(width: Int) -> (lines: [String], hidden: [String]) {
        var table = self
        // Only a terminal has a width. It shows control characters escaped, so they are measured in that form.
        if width < .max { table.rows = rows.map { $0.map(\.printable) } }
        return table.arrange(width: width)
    }

    private func arrange(width: Int) -> (lines: [String], hidden: [String]) {
        if overflow == .lastColumnBelow, width < .max, layout(width: .max).lines.contains(where: { $0.count > width }) {
            return layoutWithLastColumnBelow(width: width)
        }
        let columns = columns(within: width - indentation.count)
        let hidden = rows[0].indices.filter { index in !columns.contains { $0.index == index } }
        return (rows.flatMap { lines(of: $0, columns) }, hidden.map { rows[0][$0] })
    }

    private func layoutWithLastColumnBelow(width: Int) -> (lines: [String], hidden: [String]) {
        var others = TextTable([], indentation: indentation.count)
        others.rows = rows.map { $0.dropLast() }
        let (lines, hidden) = others.layout(width: width)
        let margin = indentation + Self.gap
        let body = zip(lines, rows).dropFirst().flatMap { line, row in
            [line]
                + (row.last ?? "").wrapped(to: max(width - margin.count, 1)).filter { !$0.isEmpty }.map { margin + $0 }
        }
        return ([lines[0]] + body, hidden)
    }

    private struct Column {
        let index: Int
        var width: Int
        let minimumWidth: Int
        /// The width of the widest cell up to `widestPadding`.
        let usualWidth: Int
    }

    private func column(_ index: Int) -> Column {
        let cells = rows.map { $0[index] }
        let widths = cells.map(\.count)
        let width = widths.max() ?? 0
        let number = cells.filter { !$0.contains(where: \.isLetter) }.map(\.count).max() ?? 0
        let readable = overflow == .wrap ? 8 : index == 0 ? 24 : 14
        return Column(
            index: index, width: width, minimumWidth: min(width, max(cells[0].count, min(number, 26), readable)),
            usualWidth: widths.filter { $0 <= Self.widestPadding }.max() ?? 0)
    }

    private func columns(within width: Int) -> [Column] {
        var columns = rows[0].indices.map(column)
        func fits(_ size: (Column) -> Int) -> Bool {
            columns.map(size).filter { $0 > 0 }.reduce(-Self.gap.count) { $0 + Self.gap.count + $1 } <= width
        }
        while overflow == .shorten, !fits(\.minimumWidth),
            let last = columns.dropFirst().lastIndex(where: { !rows[0][$0.index].isEmpty })
        {
            columns.remove(at: last)
        }
        for index in columns.indices {
            columns[index].width = min(columns[index].width, max(width, columns[index].minimumWidth))
        }
        while !fits(\.width) {
            let flexible = columns.indices.filter { columns[$0].width > columns[$0].minimumWidth }
            guard let widest = flexible.max(by: { columns[$0].width < columns[$1].width }) else { break }
            columns[widest].width -= 1
        }
        return columns
    }

    private func lines(of row: [String], _ columns: [Column]) -> [String] {
        let cells = columns.map {
            overflow == .wrap ? row[$0.index].wrapped(to: $0.width) : [row[$0.index].shortened(to: $0.width)]
        }
        return (0..<(cells.map(\.count).max() ?? 0)).map { number in
            var line = indentation
            for (cell, column) in zip(cells, columns) {
                let text = number < cell.count ? cell[number] : ""
                let width = column.width > Self.widestPadding ? column.usualWidth : column.width
                line += text + String(repeating: " ", count: max(width - text.count, 0)) + Self.gap
            }
            while line.last == " " { line.removeLast() }
            return line
        }
    }
}

extension String {
    /// Names often differ only at their start or at their end.
    package func shortened(to width: Int) -> String {
        count <= width ? self : "\(prefix(width / 2))…\(suffix((width - 1) / 2))"
    }

    fileprivate func wrapped(to width: Int) -> [String] {
        var lines: [String] = []
        var rest = self[...]
        while !rest.dropFirst(width).isEmpty {
            let head = rest.prefix(width)
            let separator = head.lastIndex(of: " ") ?? head.lastIndex(where: ",./".contains)
            let end = separator.map(head.index(after:)) ?? head.endIndex
            lines.append(String(rest[..<end]))
            rest = rest[end...]
        }
        return lines + [String(rest)]
    }
}
