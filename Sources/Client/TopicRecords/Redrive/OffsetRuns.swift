import MartletTextFormats

/// A set of offsets as text: the lengths of its gaps and runs in Elias's gamma code, in Base64.
///
/// A number of n binary digits is written as n - 1 zeros and its digits. So a long run takes a few bytes, and no set takes more
/// than 1.5 bits for each offset. The code has no zero, so the first gap is counted from -1.
enum OffsetRuns {
    /// - Parameter runs: ascending, not negative, not empty and not adjacent.
    static func encode(_ runs: [Range<Int64>]) -> String {
        var bytes: [UInt8] = []
        var bitCount = 0
        func write(_ number: Int64) {
            let digits = Int64.bitWidth - number.leadingZeroBitCount
            for shift in (0..<2 * digits - 1).reversed() {
                if bitCount.isMultiple(of: 8) { bytes.append(0) }
                bytes[bitCount / 8] |= UInt8((number >> shift) & 1) << (bitCount % 8)
                bitCount += 1
            }
        }
        var position: Int64 = -1
        for run in runs {
            write(run.lowerBound - position)
            write(run.upperBound - run.lowerBound)
            position = run.upperBound
        }
        return Base64.encode(bytes)
    }

    /// Returns nil if the text is malformed.
    static func decode(_ text: Substring) -> [Range<Int64>]? {
        guard let bytes = Base64.decode(String(text)) else { return nil }
        var bounds: [Int64] = []
        var zeros = 0
        var number: Int64 = 0
        for index in 0..<8 * bytes.count {
            number = (number << 1) | Int64((bytes[index / 8] >> (index % 8)) & 1)
            if number == 0 {
                zeros += 1
                guard zeros < Int64.bitWidth - 1 else { return nil }
            } else if zeros > 0 {
                zeros -= 1
            } else {
                let (bound, overflow) = (bounds.last ?? -1).addingReportingOverflow(number)
                guard !overflow else { return nil }
                bounds.append(bound)
                number = 0
            }
        }
        guard number == 0, bounds.count.isMultiple(of: 2) else { return nil }
        return stride(from: 0, to: bounds.count, by: 2).map { bounds[$0]..<bounds[$0 + 1] }
    }
}
