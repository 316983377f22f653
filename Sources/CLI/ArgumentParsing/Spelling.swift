/// The candidate that `word` is most likely a misspelling of; nil if none is similar.
public func nearest(to word: String, among candidates: [String]) -> String? {
    let lowered = word.lowercased()
    var best: (candidate: String, distance: Int)?
    for candidate in candidates {
        let distance = editDistance(Array(lowered.utf8), Array(candidate.lowercased().utf8))
        if distance < best?.distance ?? .max { best = (candidate, distance) }
    }
    if let best, best.distance <= max(1, word.utf8.count / 3) { return best.candidate }
    if let longer = candidates.first(where: { lowered.utf8.count >= 3 && $0.hasPrefix(lowered) }) { return longer }
    return candidates.filter { $0.utf8.count >= 3 && lowered.hasPrefix($0) }.max { $0.utf8.count < $1.utf8.count }
}

/// The number of insertions, deletions, replacements and swaps of neighbouring bytes that turn one word into the other.
func editDistance(_ left: [UInt8], _ right: [UInt8]) -> Int {
    var beforeLast: [Int] = []
    var last = Array(0...right.count)
    for (row, byte) in left.enumerated() {
        var current = [row + 1]
        for (column, other) in right.enumerated() {
            var cost = min(last[column + 1] + 1, current[column] + 1, last[column] + (byte == other ? 0 : 1))
            if row > 0, column > 0, byte == right[column - 1], left[row - 1] == other {
                cost = min(cost, beforeLast[column - 1] + 1)
            }
            current.append(cost)
        }
        beforeLast = last
        last = current
    }
    return last[right.count]
}
