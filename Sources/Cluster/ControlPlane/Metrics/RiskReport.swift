import MartletBrokerCore
import MartletKafkaMessages
import MartletMetrics
import MartletRestartSafety

/// The metrics of what could cause the next outage.
struct RiskReport: Sendable {
    let etcdMembers: [EtcdMemberStatus]
    let tls: [TLSUse]
    let overruledSettingCount: Int

    func write(to writer: inout ExpositionWriter) {
        writeEtcd(to: &writer)
        writeTLS(to: &writer)
        writer.begin(
            "martlet_overruled_settings", .gauge, "Settings of the start for which the metadata has another value.")
        writer.sample(overruledSettingCount)
    }

    private func writeEtcd(to writer: inout ExpositionWriter) {
        // A value below 0 is unknown.
        func gauge(_ name: String, help: String, value: (EtcdMemberStatus) -> Int64) {
            writer.begin("martlet_etcd_member_\(name)", .gauge, help)
            for member in etcdMembers where !member.isLearner && value(member) >= 0 {
                writer.sample(value(member), [Dimension("member", member.name)])
            }
        }
        gauge("up", help: "1 if the member of etcd has served this broker a read, else 0.") { $0.isWorking ? 1 : 0 }
        gauge("size_bytes", help: "Size of the member's database.", value: \.sizeBytes)
        gauge("quota_bytes", help: "Size above which the member refuses writes.", value: \.quotaBytes)
        gauge("alarms", help: "Kinds of alarms that the member reports.") { Int64($0.alarms.count) }
    }

    private func writeTLS(to writer: inout ExpositionWriter) {
        writer.begin("martlet_certificate_end_timestamp_seconds", .gauge, "When a certificate in use expires.")
        for certificate in tls.flatMap(\.describedCertificates) {
            let dimensions = [
                Dimension("usage", certificate.usage), Dimension("kind", certificate.isAuthority ? "authority" : "own"),
                Dimension("subject", certificate.subject),
            ]
            writer.sample(certificate.endTimestamp / 1_000, dimensions)
        }
        writer.begin("martlet_tls_files_unusable", .gauge, "1 if the next start would fail with these keys, else 0.")
        for use in tls { writer.sample(use.problem == nil ? 0 : 1, [Dimension("usage", use.usage)]) }
    }
}
