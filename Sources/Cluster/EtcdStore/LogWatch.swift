/// A watch on the entries of the log, which is opened again when it ends or misses an entry.
final class LogWatch {
    private unowned let reader: LogReader
    private var handle: (any EtcdWatch)?
    /// The number of the present watch. Reports of earlier ones are ignored.
    private var number = 0
    /// The watch has reported all entries before this offset, or it was opened behind them.
    private var reportedEnd: Int64 = 0
    /// The end of the log when `check` was called last. By the next call the watch has to have reported it.
    private var dueEnd: Int64 = 0
    /// Whether the present watch has lasted until a `check`, or has reported something.
    private var isProven = false
    /// Set if a watch has ended at once: the next one is opened after the next `check`.
    private var isResting = false

    init(_ reader: LogReader) { self.reader = reader }

    /// Opens a watch behind the last look if there is none.
    func open() {
        guard handle == nil, !isResting else { return }
        number += 1
        isProven = false
        reportedEnd = reader.newest.endOffset
        let opened = number
        handle = reader.client.etcd.watch(reader.keys.log, from: reader.revision + 1) { [weak self] report in
            if let self, opened == number { receive(report) }
        }
    }

    /// Closes a watch that has missed an entry. Is called at regular intervals.
    func check() {
        isResting = false
        isProven = handle != nil
        if reportedEnd < dueEnd { close() }
        dueEnd = reader.newest.endOffset
    }

    func close() {
        number += 1
        handle?.cancel()
        handle = nil
    }

    private func receive(_ report: EtcdWatchReport) {
        switch report {
        case .ended:
            isResting = !isProven
            close()
            reader.catchUp()
        case .puts(let values):
            isProven = true
            var entries: [StoredEntry] = []
            for value in values {
                // The look reads the value again, and reports what is wrong with it.
                guard let entry = try? StoredEntry(value.value) else { return reader.catchUp() }
                entries.append(entry)
                reportedEnd = max(reportedEnd, entry.endOffset)
            }
            if case .all = reader.accept(entries) { return }
            reader.catchUp()
        }
    }
}
