import KafkaMessages

/// Which dead letters a redrive sends back, and how many at a time.
package struct RedriveOptions {
    /// Chooses among the letters. It does not see their originals.
    package var filter = RecordFilter()
    /// A record that was sent back so often stays dead.
    package var maximumRedrives = 3
    /// Whether letters that earlier runs have sent are sent again.
    package var includesSent = false
    /// A crash makes the next run repeat at most so many.
    package var lettersPerStep = 1_000

    package init() {}
}

/// The share group whose dead letters are sent back.
struct RedrivenGroup {
    let name: String
    let deadLetterTopic: String
    let copiesRecords: Bool
    /// What it reads, as far as the user may see that. A forged letter must not direct a record anywhere else.
    let topics: Set<String>

    var progressGroup: String { redriveProgressGroup(of: name) }
}
