import MartletAdminCore
import MartletBytes
import MartletCommandSession
import MartletMetadata
import MartletPlainText
import MartletServerAdmin

extension ClusterSession {
    /// Prints a note if the cluster has no password for a user, whose name may be misspelt. Certificates and tokens name users
    /// that the cluster does not keep, so this is no error.
    func noteIfUnknown(_ principal: Principal, completion: @escaping () -> Void) {
        let name = principal.name.text
        admin.users.lacksPassword(principal) { [self] isUnknown in
            if isUnknown {
                terminal.writeError(
                    """
                    note: there is no user \(name.onOneLine) with a password here. Unless that name logs in by other means, \
                    check its spelling, or add it: \(hint("martlet user create \(name.shellWord)").onOneLine)

                    """)
            }
            completion()
        }
    }
}
