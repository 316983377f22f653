/// The arithmetic of tumbling and hopping windows. All values are in milliseconds.
struct TimeWindows {
    let size: Int64
    let advance: Int64
    let grace: Int64

    /// The starts of the windows that have any time of the range.
    func starts(overlapping times: ClosedRange<Int64>) -> StrideThrough<Int64> {
        let first = max(0, times.lowerBound - size + advance) / advance * advance
        return stride(from: first, through: times.upperBound, by: Int(advance))
    }

    /// The watermark from which the window takes no more records.
    func closingTime(start: Int64) -> Int64 { start + size + grace }
}
