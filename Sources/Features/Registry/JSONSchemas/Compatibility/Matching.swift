/// A maximum matching of a bipartite graph, by augmenting paths. It asks for edges only as it needs them, and for about
/// one for each vertex if both sides are in the same order.
struct Matching {
    private var partnerOfLeft: [Int?]
    private var partnerOfRight: [Int?]
    /// The vertex on the right where the next search begins.
    private var cursor = 0

    var unmatchedLeft: [Int] { partnerOfLeft.indices.filter { partnerOfLeft[$0] == nil } }
    var unmatchedRight: [Int] { partnerOfRight.indices.filter { partnerOfRight[$0] == nil } }

    /// - Parameter spend: takes a number of steps, and ends the search by returning false.
    init(leftCount: Int, rightCount: Int, spend: (Int) -> Bool, hasEdge: (Int, Int) -> Bool) {
        partnerOfLeft = Array(repeating: nil, count: leftCount)
        partnerOfRight = Array(repeating: nil, count: rightCount)
        for left in 0..<leftCount { augment(from: left, spend, hasEdge) }
    }

    private mutating func augment(from start: Int, _ spend: (Int) -> Bool, _ hasEdge: (Int, Int) -> Bool) {
        var reachedFrom: [Int: Int] = [:]
        var queue: ArraySlice = [start]
        while let left = queue.popFirst() {
            for offset in partnerOfRight.indices {
                guard spend(1) else { return }
                let right = (cursor + offset) % partnerOfRight.count
                guard reachedFrom[right] == nil, hasEdge(left, right) else { continue }
                reachedFrom[right] = left
                guard let partner = partnerOfRight[right] else { return flipPath(to: right, reachedFrom) }
                queue.append(partner)
            }
        }
    }

    private mutating func flipPath(to end: Int, _ reachedFrom: [Int: Int]) {
        cursor = end + 1
        var next: Int? = end
        while let right = next, let left = reachedFrom[right] {
            next = partnerOfLeft[left]
            partnerOfLeft[left] = right
            partnerOfRight[right] = left
        }
    }
}
