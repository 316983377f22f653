import MartletAuthorization
import MartletBytes
import MartletCollections
import MartletEtcdStore
import MartletMetadata
import MartletPlainText

extension CopyComparison {
    /// A table of the copies, and a line for everything that is missing.
    package var text: String {
        var table = TextTable(["copy of", "generation", "record", "written", "compared with \(holder)"])
        for row in rows {
            let position = row.newest == .none ? nil : row.newest.position
            let written = row.copy.map { $0.time > 0 ? Instant.text($0.time) : "-" } ?? "no copy"
            table.append([
                "\(row.holder)", position.map { "\($0.controllerEpoch)" } ?? "-",
                position.map { "\($0.offset)" } ?? "-",
                written, position == nil || row.holder == holder ? "-" : "\(row.relation)",
            ])
        }
        let absences = missing.map { broker, part in
            switch part {
            case .export: "broker \(broker) is registered, and its export is missing\n"
            case .copy: "broker \(broker) has no copy of the metadata\n"
            case .directory(let id): "the export of broker \(broker) lacks the log directory with the id \(id)\n"
            }
        }
        return "cluster \(source.clusterID.onOneLine)\n" + table.text + absences.joined()
    }
}

extension RecoveryPlan {
    /// What the recovery does, and what may be lost or come back by it.
    package var text: String {
        let image = comparison.source.image
        var lines = [
            "The recovery replaces the metadata in etcd by that of \(comparison.holder), as generation \(position.controllerEpoch):",
            "  \(counted(image.brokers.count, "broker")), \(counted(image.topics.count, "topic")), "
                + "\(counted(image.accounts.users.count, "user")), \(counted(image.acls.count, "ACL"))",
            "  leader epochs, broker epochs and producer ids jump ahead, so that none is used twice",
            "  each partition will be led by a replica with the newest log",
        ]
        func list(_ title: String, _ items: [some CustomStringConvertible]) {
            if !items.isEmpty { lines += ["\(title):"] + items.map { "  \($0)" } }
        }
        list(
            "These partitions have their newest log on a broker that this copy does not have in sync", electedOutOfSync)
        list("These partitions MAY LOSE ACKNOWLEDGED RECORDS: their in-sync replicas are missing", atRisk)
        list("These partitions have no leader until a missing broker is back", waiting)
        list(
            "These directories are not in this copy, and will be put aside as *-stray",
            strays.map { "\($0.partition) on broker \($0.broker)" })
        list(
            "These directories may have records that were written with metadata that is given up; MOVE THEM AWAY before the "
                + "brokers start", conflicting.map { "\($0.partition) on broker \($0.broker)" })
        list(
            "These brokers have run after the state in their exports; unless that is a backup, export them again",
            outdated.map { "broker \($0)" })
        for row in comparison.rows where row.hasOtherChanges {
            list("The changes that only \(row.holder) has are given up", losses(of: row))
        }
        list(
            "Revoked permissions and old passwords may return; check 'martlet acl list' and 'martlet user list'",
            unknowns)
        return lines.map { "\($0.onOneLine)\n" }.joined()
    }

    private func losses(of row: CopyComparison.Row) -> [String] {
        var lines: [String] = []
        if let copy = row.copy,
            !copy.newest.position.precedes(comparison.source.newest.position) || row.relation == .diverging
        {
            let lost = LostChanges(from: copy.image, to: comparison.source.image)
            lines += lost.returningRules.map { "this permission returns: \($0.text)" }
            lines += lost.lostDenials.map { "this rule is lost: \($0.text)" }
            lines += lost.returningUsers.map { "the user \($0) returns, or has an earlier password again" }
            lines += lost.returningTokens.map { "the delegation token \($0) is valid again" }
            lines += lost.lostTopics.map { "the topic \($0) is lost" }
            lines += lost.returningTopics.map { "the topic \($0) returns, perhaps without its records" }
        }
        if row.copy?.newest != row.newest { return lines + ["changes that cannot be listed, because no copy has them"] }
        return lines + ["any change of settings, quotas, replicas and mirrors"]
    }

    /// The times in which rights may have been revoked without any copy showing it.
    private var unknowns: [String] {
        let time = comparison.source.time
        let since = time > 0 ? "\(Instant.text(time)), when this copy was written" : "the snapshot of etcd was taken"
        return ["those that were changed after \(since)"]
            + comparison.missing.map { "those whose change only broker \($0.broker) has seen" }
    }
}

extension RecoveryRefusal {
    /// The reason, and in a second line what to do.
    package var text: String {
        switch self {
        case .noCopy(let holder?): "\(holder) has no copy of the metadata\nChoose another one by --from."
        case .noCopy(nil):
            "neither a broker nor etcd has a copy of the metadata\nRestore a snapshot of etcd, and run this command again."
        case .twoExports(let broker): "two files are exports of broker \(broker)\nGive only the newer one."
        case .otherCluster(.etcd, let id, let expected):
            "etcd has the cluster \(id.onOneLine) under this name, but the brokers belong to \(expected.onOneLine)\n"
                + "Correct martlet.metadata.store. If a new broker has founded that cluster by mistake, stop it, and delete "
                + "the keys: etcdctl del --prefix /martlet/NAME/"
        case .otherCluster(let holder, let id, let expected):
            "\(holder) belongs to the cluster \(id.onOneLine), not to \(expected.onOneLine)\nGive the files of one cluster."
        case .otherName(let broker, let prefix, let expected):
            "broker \(broker) has the metadata of \(prefix.onOneLine) in etcd, not of \(expected)\n"
                + "Correct the name of the cluster in martlet.metadata.store."
        case .missing(let brokers):
            "what is missing may have newer metadata or records; nothing was changed\nAdd the files of 'martlet cluster "
                + "export', or go on without: --accept-missing \(brokers.map(\.description).joined(separator: ","))"
        case .otherChanges(let holders):
            "the newest copy lacks changes of \(holders.map(\.description).joined(separator: ", ")); nothing was changed\n"
                + "Choose a copy by --from NODE or --from etcd. With --dry-run that shows what is given up."
        case .nothingLost: "there is nothing to recover"
        }
    }
}
