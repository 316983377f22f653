import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText
import MartletTextFormats

extension ClusterSession {
    /// Throws if `resource` names a broker that does not exist.
    func reach(_ resource: SettingsOwner) throws {
        try call { admin.settings.checkBroker(of: resource, completion: $0) }
    }

    /// Changes settings and prints the changes.
    func alter(_ resource: SettingsOwner, _ changes: [SettingOverride], _ output: OutputOptions) throws {
        try reach(resource)
        try checkRemoval(of: changes.filter { $0.value == nil }.map(\.name), from: resource)
        do {
            try call { admin.settings.alter(of: resource, changes, completion: $0) }
        } catch let error as ClientError {
            report(error, changing: changes.map(\.name), of: resource)
            throw ExitCode.failure
        }
        report(changes, of: resource, output)
    }

    /// Brokers report success for the removal of any name. This fails the command for a name that is no setting, and warns of
    /// a setting whose value comes from elsewhere.
    private func checkRemoval(of names: [String], from resource: SettingsOwner) throws {
        guard !names.isEmpty else { return }
        let results = try wait { admin.settings.describe(of: [resource], completion: $0) }
        // The change itself reports a missing topic or permission.
        guard case .success(let settings)? = results.first else { return }
        for name in names {
            let setting = settings.first { $0.name == name }
            guard setting != nil || resource.knownSettings.contains(name) else {
                throw CommandFailure(
                    "there is no setting \(name) for \(resource)".onOneLine, advice: resource.suggestion(for: [name]))
            }
            if let setting, setting.isOwn(of: resource), setting.source != .startOfBroker { continue }
            let origin = setting.map { "; its value comes from \($0.source.kafkaName)" } ?? ""
            terminal.warn("\(name) was not set for \(resource) at run time\(origin)")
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
