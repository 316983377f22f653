import MartletMetrics

/// One shard's metrics of refused writes.
struct RefusedWriteMetrics: Sendable {
    struct Series: Hashable {
        let topic: String
        let error: String
    }

    let totalCount: Int64
    /// The time since the last refusal of each entry. A series occurs once for each of its clients.
    var agesMs: [(Series, Int64)] = []
}

extension [RefusedWriteMetrics] {
    func write(to writer: inout ExpositionWriter) {
        writer.begin("martlet_refused_writes_total", .counter, "Refused batches and requests of producers.")
        writer.sample(map(\.totalCount).reduce(0, +))

        // A counter with these labels would appear with the value 1, in which Prometheus sees no increase.
        writer.begin("martlet_refused_write_age_seconds", .gauge, "Time since the last refused write, up to an hour.")
        let agesMs = Dictionary(flatMap(\.agesMs)) { Swift.min($0, $1) }
        let sorted = agesMs.sorted { ($0.key.topic, $0.key.error) < ($1.key.topic, $1.key.error) }
        for (series, ageMs) in sorted {
            writer.sample(ageMs / 1_000, [Dimension("topic", series.topic), Dimension("error", series.error)])
        }
    }
}
