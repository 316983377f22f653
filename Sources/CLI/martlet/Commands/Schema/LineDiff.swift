import ArgumentParsing

/// The lines in which two texts differ, with three lines around them.
struct LineDiff {
    private var lines: [(mark: Character, text: Substring)] = []

    init(from old: String, to new: String) {
        let (old, new) = (old.split(separator: "\n"), new.split(separator: "\n"))
        var (removed, inserted) = (Set<Int>(), Set<Int>())
        // A line that only gains a comma, because another one follows it now, has not changed.
        let bare = [old, new].map { $0.map { $0.hasSuffix(",") ? $0.dropLast() : $0 } }
        for change in bare[1].difference(from: bare[0]) {
            switch change {
            case .remove(let offset, _, _): removed.insert(offset)
            case .insert(let offset, _, _): inserted.insert(offset)
            }
        }
        var (before, after) = (0, 0)
        while before < old.count || after < new.count {
            let mark: Character = removed.contains(before) ? "-" : inserted.contains(after) ? "+" : " "
            lines.append((mark, mark == "-" ? old[before] : new[after]))
            if mark != "+" { before += 1 }
            if mark != "-" { after += 1 }
        }
    }

    func text(_ style: Style) -> String {
        let shown = Set(lines.indices.filter { lines[$0].mark != " " }.flatMap { $0 - 3...$0 + 3 })
        guard !shown.isEmpty else { return "The texts are the same.\n" }
        return lines.indices.filter(shown.contains).map { index in
            let (mark, line) = (lines[index].mark, "\(lines[index].mark)\(lines[index].text)")
            let gap = index > 0 && !shown.contains(index - 1) ? style.dim(" ...") + "\n" : ""
            return gap + (mark == "-" ? style.red(line) : mark == "+" ? style.green(line) : line) + "\n"
        }.joined()
    }
}
