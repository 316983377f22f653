extension Array {
    /// Empties the array and keeps its memory. For arrays that are often filled with a few elements:
    /// `removeAll(keepingCapacity:)` takes a hundred instructions even for a short array.
    @inlinable
    public mutating func clear() { while !isEmpty { removeLast() } }
}
