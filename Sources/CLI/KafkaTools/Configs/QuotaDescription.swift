import MartletAdminCore
import MartletBytes
import MartletCommandSession
import MartletSASL
import MartletServerAdmin

/// `kafka-configs --describe` for users, clients and addresses: their quotas, and the SCRAM credentials of users.
struct QuotaDescription {
    let entity: ConfigEntity

    func run(in session: ClusterSession) throws {
        let kinds = Set(entity.parts.compactMap(\.kind.quotaKind))
        let found = try session.call { session.admin.quotas.describe(of: entity.quotaEntity, completion: $0) }
        let lines = found.filter { Set($0.entity.keys) == kinds }.map(Self.line)
        session.write(lines.sorted().joined())
        if kinds == [.user], entity.first.selection != .defaults { try describeCredentials(in: session) }
    }

    private func describeCredentials(in session: ClusterSession) throws {
        let users = try session.call { session.admin.users.describeUsers(completion: $0) }
        for (user, described) in users.sorted(by: { $0.key < $1.key }) {
            if case .named(let wanted) = entity.first.selection, Name(wanted) != user { continue }
            let texts = described.credentials.map { "\($0.mechanism.sasl.rawValue)=iterations=\($0.iterations)" }
            session.write(
                "SCRAM credential configs for user-principal '\(user)' are \(texts.joined(separator: ", "))\n")
        }
    }

    private static func line(of quotas: DescribedQuotas) -> String {
        let parts = QuotaEntityKind.allCases.compactMap { kind -> String? in
            guard let name = quotas.entity[kind] else { return nil }
            let type = kind == .user ? "user-principal" : kind.rawValue
            return name.map { "\(type) '\($0)'" } ?? "the default \(type)"
        }
        let values = quotas.values.map { "\($0.key)=\($0.value.javaText)" }.sorted()
        return "Quota configs for \(parts.joined(separator: ", ")) are \(values.joined(separator: ", "))\n"
    }
}
