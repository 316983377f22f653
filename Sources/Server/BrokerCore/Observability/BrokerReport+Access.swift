import MartletMetrics

extension BrokerReport {
    func writeAccess(to writer: inout ExpositionWriter) {
        func write(_ name: String, _ help: String, _ count: (AuditCounts) -> Int) {
            writer.begin(name, .counter, help)
            writer.sample(shards.reduce(0) { $0 + count($1.audit) })
        }
        write("martlet_logins_total", "Logins by SASL or a certificate.", \.logins)
        write("martlet_failed_logins_total", "Logins that were refused.", \.failedLogins)
        write("martlet_authorizer_refusals_total", "Operations that the ACLs refused.", \.refusals)
        write(
            "martlet_authorizer_observed_refusals_total", "Operations that passed because the ACLs are only observed.",
            \.toleratedRefusals)
    }
}
