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

    /// Changes settings and prints the changes, or fails the command.
    func alter(
        _ resource: SettingsOwner, _ changes: [SettingOverride], _ output: OutputOptions,
        completion: @escaping () -> Void
    ) {
        reach(resource) { [self] in
            checkRemoval(of: changes.filter { $0.value == nil }.map(\.name), from: resource) { [self] in
                admin.settings.alter(of: resource, changes) { [self] result in
                    switch result {
                    case .failure(let error):
                        report(error, changing: changes.map(\.name), of: resource)
                        finish(.failure)
                    case .success:
                        report(changes, of: resource, output)
                        completion()
                    }
                }
            }
        }
    }

    /// Brokers report success for the removal of any name. This fails the command for a name that is no setting, and warns of
    /// a setting whose value comes from elsewhere.
    private func checkRemoval(of names: [String], from resource: SettingsOwner, completion: @escaping () -> Void) {
        guard !names.isEmpty else { return completion() }
        admin.settings.describe(of: [resource]) { [self] results in
            // The change itself reports a missing topic or permission.
            guard case .success(let settings)? = results.first else { return completion() }
            for name in names {
                let setting = settings.first { $0.name == name }
                guard setting != nil || resource.knownSettings.contains(name) else {
                    return refuse(
                        "there is no setting \(name) for \(resource)".onOneLine, resource.suggestion(for: [name]))
                }
                if let setting, setting.isOwn(of: resource), setting.source != .startOfBroker { continue }
                let origin = setting.map { "; its value comes from \($0.source.kafkaName)" } ?? ""
                terminal.warn("\(name) was not set for \(resource) at run time\(origin)")
            }
            completion()
        }
    }
}

extension SettingOverride {
    /// The line that reports this change.
    func report(for resource: SettingsOwner, _ output: OutputOptions) -> String {
        let text = value.map { "set \(name)=\($0) for \(resource)" } ?? "unset \(name) for \(resource)"
        return output.choose(
            text.onOneLine + "\n", result: value == nil ? "unset" : "set",
            of: resource.json.merging(JSON(members: ["name": .string(name), "value": .nullable(value)])))
    }
}
