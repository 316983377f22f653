/// The last things that a run has done.
final class ModelTrace {
    private(set) var lines: [String] = []
    var stored = 0

    func add(_ line: String) {
        if lines.count >= 400 { lines.removeFirst(200) }
        lines.append(line)
    }
}
