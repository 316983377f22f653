import MartletBytes
import MartletClientTelemetry
import MartletKafkaMessages

extension ClientReport {
    /// One running producer or consumer that has pushed its metrics.
    package struct Instance {
        package let reported: DescribeClientTelemetryResponse.ReportingInstance
        /// The time since its last push.
        package let ageMs: Int64

        var library: ClientLibrary { ClientLibrary(software: reported.software) }

        /// The user who has pushed. Nil for a client without a login, and if the broker does not say.
        package var user: String? { ["", "User:ANONYMOUS"].contains(reported.principal) ? nil : reported.principal }

        subscript(figure: ClientFigure) -> FigureRow? {
            guard let value = reported.figures.first(where: { $0.name == figure.rawValue })?.value else { return nil }
            return FigureRow(figure, value: value, library: library)
        }

        package var figures: [FigureRow] { ClientFigure.allCases.compactMap { self[$0] } }

        /// Says why figures are missing.
        package var remark: String? {
            if let problem = reported.problem { return "Its last report was refused: \(problem)." }
            guard library == .franzGo else { return figures.isEmpty ? "It reports none of these figures." : nil }
            return "franz-go leaves out figures that are 0, and reports neither its queue, its polls nor rebalances."
        }
    }

    private struct InstanceKey: Hashable {
        let user: String?
        let id: UUID
    }

    /// The instances that still push, each once. If there are none, those that have pushed last.
    static func instances(in telemetry: [DescribeClientTelemetryResponse]) -> [Instance] {
        let all = telemetry.flatMap { broker in
            broker.instances.map { Instance(reported: $0, ageMs: max(broker.nowMs &- $0.reportedMs, 0)) }
        }
        // Two brokers know an instance that has turned from one to the other.
        // Another user with its id does not replace it.
        let keyed = all.map { (InstanceKey(user: $0.user, id: $0.reported.instanceId), $0) }
        let newest = Dictionary(keyed) { $0.ageMs <= $1.ageMs ? $0 : $1 }
        let sorted = newest.values.sorted {
            ($0.reported.principal, $0.reported.instanceId) < ($1.reported.principal, $1.reported.instanceId)
        }
        let current = sorted.filter(\.reported.isCurrent)
        return current.isEmpty ? sorted : current
    }
}
