import MartletTextFormats

/// Returns a warning for each principal or host in a broker's settings that is written so that it names no client.
func unmatchableNames(in settings: BrokerSettings) -> [ConfigurationProblem] {
    var warnings: [ConfigurationProblem] = []
    let superUsers = settings[.superUsers].split(separator: ";").map { String($0).trimmed }
    for entry in superUsers where !entry.isEmpty && !isOnePrincipal(entry) {
        let message = "'\(entry)' names nobody: write principals as in User:alice;User:bob"
        warnings.append(settings.problem(with: .superUsers, message: message))
    }
    var malformed: [ConfigurationProblem] = []
    for host in BrokerConfiguration.connectionOverrides(settings, &malformed).keys.sorted() where !isNumeric(host) {
        let message = "'\(host)' limits no client: give a single IP address"
        warnings.append(settings.problem(with: .maxConnectionsPerIpOverrides, message: message))
    }
    return warnings
}

private func isOnePrincipal(_ text: String) -> Bool {
    let types = ["User:", "Group:"]
    guard let type = types.first(where: { text.hasPrefix($0) }) else { return false }
    let name = text.dropFirst(type.count)
    return name.first?.isWhitespace == false && name != "*" && !types.contains { name.contains($0) }
}

private func isNumeric(_ host: String) -> Bool {
    host.contains(":") ? !host.contains("/") : host.allSatisfy { $0.isNumber || $0 == "." }
}
