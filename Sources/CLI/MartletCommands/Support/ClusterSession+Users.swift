import MartletAdminCore
import MartletBytes
import MartletCommandSession
import MartletMetadata
import MartletPlainText
import MartletServerAdmin

extension ClusterSession {
    /// Prints a note if the cluster has no password for a user, whose name may be misspelt. Certificates and tokens name users
    /// that the cluster does not keep, so this is no error.
    func noteIfUnknown(_ principal: Principal) throws {
        let isUnknown = try wait { admin.users.lacksPassword(principal, completion: $0) }
        guard isUnknown else { return }
        let name = principal.name.text
        terminal.writeError(
            """
            note: there is no user \(name.onOneLine) with a password here. Unless that name logs in by other means, \
            check its spelling, or add it: \(hint("martlet user create \(name.shellWord)").onOneLine)

            """)
    }
}
