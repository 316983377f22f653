import MartletKafkaMessages
import MartletPlainText
import MartletScrubbing

/// Checks of a broker's scrubber. Damaged offsets are reported with its log directories.
extension Diagnosis {
    /// The alert ScrubberBehind has the same limit.
    private static let longestPassAgeMs: Int64 = 14 * 86_400_000

    mutating func examineScrubber(_ status: ScrubberStatus) {
        let broker = "broker \(status.broker)"
        examinePasses(of: broker, status: status.response)
        examineRepairs(of: broker, status: status.response)
        let findings = status.response.findings
        if let places = findings.text(of: .different) {
            find(
                .error, "scrubber.different", "\(broker) has other records than another replica: \(places)",
                why: "No majority tells which is right, and consumers get those of whichever replica leads.",
                fix: "compare them with martlet log dump, then move the partition off the wrong broker, and back")
        }
        if let places = findings.text(of: .unchecked) {
            find(
                .warning, "scrubber.unchecked", "\(broker) could not check \(places)",
                why: "Damage in these replicas would go unnoticed.",
                fix: "correct the cause, and run: martlet cluster verify")
        }
        if let places = findings.text(of: .cutFile) {
            find(
                .warning, "broker.logs.cut", "\(broker) has .cut files: \(places)",
                why: "They have bytes that were removed from a log, which may be the last copy of some records.",
                fix:
                    "produce again what you need before you delete them; they are shown by: martlet log dump --records FILE"
            )
        }
    }

    private mutating func examinePasses(of broker: String, status: ManageScrubberResponse) {
        let age = Waiting.text(status.passAgeMs)
        let last = status.hasWholePass ? "last whole pass \(age) ago" : "no whole pass yet"
        let progress = ", now at \(grouped(status.checkedReplicas)) of \(counted(status.totalReplicas, "replica"))"
        observe("scrubber", "\(broker): \(status.isEnabled ? "" : "off, ")\(last)\(status.isRunning ? progress : "")")
        guard status.passAgeMs > Self.longestPassAgeMs else { return }
        find(
            .warning, "scrubber.behind", "\(broker) has not read all its replicas for \(age)",
            why: "Damage that nobody finds is not repaired, and a second copy may fail meanwhile.",
            fix: "run martlet cluster verify, and raise martlet.scrubber.bytes.per.second")
    }

    private mutating func examineRepairs(of broker: String, status: ManageScrubberResponse) {
        var events: [String] = []
        if status.badFiles > 0 { events.append("found \(counted(status.badFiles, "bad file"))") }
        if status.repairedOffsets > 0 { events.append("repaired \(counted(status.repairedOffsets, "offset"))") }
        guard !events.isEmpty else { return }
        let places = status.findings.text(of: .repaired).map { ": \($0)" } ?? ""
        find(
            .warning, "broker.logs.repaired",
            "\(broker) has \(events.joined(separator: " and ")) since its start\(places)",
            why: "A disk that has damaged data once is likely to do it again.", fix: "check the disk: dmesg, smartctl")
    }
}

extension [ReplicaFinding] {
    /// The first few findings of a kind; nil if there is none.
    fileprivate func text(of kind: ReplicaFinding.Kind) -> String? {
        let found = of(kind)
        return found.isEmpty ? nil : named(found.map(\.text))
    }
}
