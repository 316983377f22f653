import MartletMetrics

extension BrokerReport {
    func writeAccess(to writer: inout ExpositionWriter) {
        func write(_ name: String, help: String, count: (AuditCounts) -> Int) {
            writer.begin(name, .counter, help)
            writer.sample(shards.reduce(0) { $0 + count($1.audit) })
        }
        write("martlet_logins_total", help: "Logins by SASL or a certificate.", count: \.logins)
        write("martlet_failed_logins_total", help: "Logins that were refused.", count: \.failedLogins)
        write("martlet_authorizer_refusals_total", help: "Operations that the ACLs refused.", count: \.refusals)
        write(
            "martlet_authorizer_observed_refusals_total",
            help: "Operations that passed because the ACLs are only observed.", count: \.toleratedRefusals)
    }
}
