import MartletKafkaClientCore

/// What keeps an export from going on as it is.
enum ExportTrouble: Error {
    case source(ClientError)
    case target(ClientError)
    /// What is known in memory may be wrong: the export begins again from its journal.
    case doubt(String)
    /// Only a person can help.
    case refusal(String, advice: String)

    /// The mirrored topic cannot be continued.
    static func lost(_ reason: String, exported: String) -> ExportTrouble {
        .refusal(
            reason,
            advice:
                "Delete the topic \(exported) at the target to have it mirrored anew, give the mirrored topics other names by --prefix, or leave it out by --exclude."
        )
    }

    static func madeAnew(_ topic: String, exported: String) -> ExportTrouble {
        lost(
            "the source's topic \(topic) is not the one that was mirrored: it was deleted and made anew",
            exported: exported)
    }
}
