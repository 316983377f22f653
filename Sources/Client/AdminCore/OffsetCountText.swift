import MartletPlainText

/// Words a number of offsets as a bound of the records or jobs among them: `up to 3 records`. Markers, aborted records and the gaps
/// of compaction have offsets too.
package func countedByOffsets(_ count: Int64, _ noun: String) -> String {
    count == 0 ? counted(count, noun) : "up to \(counted(count, noun))"
}
