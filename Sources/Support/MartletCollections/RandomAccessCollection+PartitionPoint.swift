extension RandomAccessCollection where Index == Int {
    /// The index of the first element that `isBehind`, by binary search; `endIndex` if there is none. All elements for
    /// which `isBehind` is false must come first.
    @inlinable public func partitionPoint(_ isBehind: (Element) -> Bool) -> Int {
        var low = startIndex
        var high = endIndex
        while low < high {
            let middle = low + (high - low) / 2
            if isBehind(self[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
