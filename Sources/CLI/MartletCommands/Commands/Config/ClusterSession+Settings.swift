import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText
import MartletTextFormats

extension ClusterSession {
    /// Calls `body` if the broker that `resource` names exists, or if it names none. Otherwise ends the command with an
    /// error.
    func reach(_ resource: SettingsOwner, _ body: @escaping () -> Void) {
        admin.settings.checkBroker(of: resource, completion: orFail(body))
    }

    /// Changes settings, prints the changes, and ends the command.
    func alter(_ resource: SettingsOwner, _ changes: [SettingOverride], _ output: OutputOptions) {
        reach(resource) {
            self.client.admin.settings.alter(of: resource, changes) { result in
                switch result {
                case .failure(let error):
                    self.report(error, changing: changes.map(\.name), of: resource)
                    self.finish(.failure)
                case .success:
                    self.report(changes, of: resource, output)
                    self.finish()
                }
            }
        }
    }
}

extension SettingOverride {
    /// The line that reports this change.
    func report(for resource: SettingsOwner, _ output: OutputOptions) -> String {
        let text = value.map { "set \(name)=\($0) for \(resource)" } ?? "unset \(name) for \(resource)"
        return output.choose(
            text.printable + "\n", result: value == nil ? "unset" : "set",
            of: resource.json.merging(JSON(members: ["name": .string(name), "value": .nullable(value)])))
    }
}
