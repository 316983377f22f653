import MartletRegistryProtocol
import MartletTextFormats

/// A request that changes a registry. The commands send it with `RegistryClient.apply`, and the console hands it to its
/// broker's registry.
package struct RegistryChange: Sendable {
    package let method: String
    /// The segments of the path, without escapes.
    package let path: [String]
    package let body: JSON?

    /// - Parameter schema: has the members `schemaType`, `schema` and `references`.
    package static func register(_ schema: JSON, in subject: String) -> RegistryChange {
        RegistryChange(method: "POST", path: ["subjects", subject, "versions"], body: schema)
    }

    /// - Parameter subject: nil for the level of the whole registry.
    package static func setCompatibility(_ level: CompatibilityLevel, of subject: String?) -> RegistryChange {
        let body = JSON(members: ["compatibility": .string(level.rawValue)])
        return RegistryChange(method: "PUT", path: configurationPath(of: subject), body: body)
    }

    fileprivate static func configurationPath(of subject: String?) -> [String] {
        ["config", subject].compactMap(\.self)
    }
}

extension RegistryClient {
    /// Returns the body of the response.
    @discardableResult
    package func apply(_ change: RegistryChange, query: [String: String] = [:]) throws -> JSON {
        try send(change.method, change.path, query, body: change.body)
    }

    /// Returns the change after which a subject, or with nil the registry, has the default level again; nil if the
    /// subject has no settings.
    ///
    /// DELETE removes all settings, also an alias and default rules. So if there are others, only the level is unset.
    package func compatibilityReset(of subject: String?) throws -> RegistryChange? {
        let path = RegistryChange.configurationPath(of: subject)
        let settings: JSON
        do {
            settings = try send("GET", path)
        } catch let failure as SchemaFailure where failure.code == .noSubjectConfiguration {
            return nil
        }
        guard settings.members?.map(\.name) == ["compatibilityLevel"] else {
            return RegistryChange(method: "PUT", path: path, body: JSON(members: ["compatibility": JSON.null]))
        }
        return RegistryChange(method: "DELETE", path: path, body: nil)
    }
}
