import MartletBugInjection
import MartletBytes
import MartletMetadata

/// The head and the entries behind a position, as etcd had them at one moment.
struct LogView {
    /// `AppliedEntry.none` if there is no entry.
    var head: AppliedEntry
    /// The entries behind the position, in order. They may end before `head` does.
    var entries: [StoredEntry]
    /// etcd's revision at that moment.
    var revision: Int64

    static func operations(behind offset: Int64, limit: Int, _ keys: StoreKeys) -> [EtcdTransaction.Operation] {
        [.read(EtcdKeys(keys.head)), .read(keys.entries(from: offset), limit: limit)]
    }

    /// Reads the response to `operations`.
    init(_ response: EtcdResponse) throws(StoredValueError) {
        guard response.reads.count == 2 else { throw .malformed(.truncated) }
        head = if let value = response.reads[0].first?.value { try AppliedEntry(value) } else { .none }
        entries = []
        for value in response.reads[1] { entries.append(try StoredEntry(value.value)) }
        revision = response.revision
    }

    /// Whether this shows that the log has the entry that it was read behind.
    func contains(_ entry: AppliedEntry) -> Bool { head == entry || entries.first?.predecessor == entry.id }
}

/// How an entry relates to the newest one that was delivered.
enum EntryRelation: Equatable {
    case next
    /// It is not behind the newest one, and was delivered before.
    case known
    /// Entries between them are missing.
    case ahead
    /// Both cannot be in the same log.
    case foreign

    init(_ entry: StoredEntry, after newest: AppliedEntry) {
        if entry.endOffset <= newest.endOffset {
            self = .known
        } else if PlantedBug.predecessorNotChecked.isOn {
            self = .next
        } else if entry.firstOffset == newest.endOffset {
            self = entry.predecessor == newest.id ? .next : .foreign
        } else {
            self = entry.firstOffset > newest.endOffset ? .ahead : .foreign
        }
    }
}
