import Admin
import ArgumentParsing
import CommandSession
import KafkaClientCore

extension ClusterSession {
    /// Calls `body` if the broker that `resource` names exists, or if it names none. Otherwise ends the command with an
    /// error.
    func reach(_ resource: SettingsOwner, _ body: @escaping () -> Void) {
        admin.settings.checkBroker(of: resource, completion: orFail(body))
    }

    /// Changes settings, prints the changes, and ends the command.
    func alter(_ resource: SettingsOwner, _ changes: [SettingOverride]) {
        reach(resource) {
            self.client.admin.settings.alter(of: resource, changes) { result in
                switch result {
                case .failure(let error):
                    self.report(error, changing: changes.map(\.name), of: resource)
                    self.finish(.failure)
                case .success:
                    self.report(changes, of: resource)
                    self.finish()
                }
            }
        }
    }
}

extension SettingOverride {
    /// The line that reports this change.
    func report(for resource: SettingsOwner) -> String {
        value.map { "set \(name)=\($0) for \(resource)\n" } ?? "unset \(name) for \(resource)\n"
    }
}
