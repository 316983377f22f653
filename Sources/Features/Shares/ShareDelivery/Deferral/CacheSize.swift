/// How many records a share partition keeps in memory that a scan could find again. With fewer it reads the log more often.
public enum CacheSize: Sendable {
    case full
    /// For a partition whose owner has used up its budget for caches.
    case reduced

    /// The most scanned records that the group has not reached.
    var unreachedRecords: Int { self == .full ? .max : 256 }
    /// The most waiting records of a `KeyQueue`.
    var recordsOfKey: Int { self == .full ? 1_024 : ScheduledKeys.maximumRecordsOfKey }
    /// The most records of a `ScheduleSpan`.
    var recordsOfSpan: Int { self == .full ? 64 << 10 : 1_024 }
}
