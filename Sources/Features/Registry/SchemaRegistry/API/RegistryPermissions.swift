import MartletBytes
import MartletCollections
import MartletRegistryProtocol

/// What a request does to a subject, or to the whole registry.
public enum RegistryAction: String, Sendable {
    case read
    case register = "register schemas under"
    case delete
    /// Changes the configuration or the mode.
    case configure
}

/// What a request is about.
public enum RegistryResource: Sendable {
    /// Written `:.context:name` outside the default context.
    case subject(String)
    /// For contexts, and for what reaches beyond one subject.
    case cluster

    init(_ subject: SubjectName) { self = subject.isContext ? .cluster : .subject(subject.description) }
}

/// What the sender of a request may do. Asked on any thread.
public protocol RegistryPermissions: Sendable {
    /// For what a request names. The request fails if the response is no.
    func may(_ action: RegistryAction, on resource: RegistryResource) -> Bool
    /// Whether it may be read, for what is left out of a response otherwise.
    func sees(_ resource: RegistryResource) -> Bool
}

/// What is checked before the handler of a route runs.
enum RoutePermission: Sendable {
    /// Nothing: the handler leaves out what may not be seen.
    case filtered
    /// The subject of the path, and the one that it is an alias of.
    case subject(RegistryAction)
    /// The subject or the context of the path itself.
    case scope(RegistryAction)
    case cluster
}

extension RegistryCall {
    func sees(_ subject: SubjectName) -> Bool { permissions?.sees(RegistryResource(subject)) ?? true }

    /// Any version with this id that may be read.
    func visibleVersion(with id: SchemaID) -> SchemaVersion? { image.uses[id]?.first { sees($0.key.subject) }?.value }

    func require(_ permission: RoutePermission) throws(RegistryError) {
        switch permission {
        case .filtered: break
        case .scope(let action): try require(action, scope)
        case .cluster: try require(.configure, .allContexts)
        case .subject(let action):
            try require(action, scope)
            if subject != scope { try require(action, subject) }
        }
    }

    func require(_ action: RegistryAction, _ subject: SubjectName) throws(RegistryError) {
        guard permissions?.may(action, on: RegistryResource(subject)) == false else { return }
        let name = subject.isContext ? "the registry as a whole" : "the subject '\(subject)'"
        throw RegistryError(.forbidden, "The user is not allowed to \(action.rawValue) \(name).")
    }

    /// Resolved texts and the messages of a parser show what a schema refers to, directly or not.
    func requireReadableReferences(of content: SchemaContent, in context: Name) throws(RegistryError) {
        guard permissions != nil else { return }
        var subjects: [SubjectName] = []
        _ = try? content.dependencies(in: context) { subject, version in
            subjects.append(subject)
            return image[VersionKey(subject: subject, version: version)]?.content
        }
        for subject in subjects { try require(.read, subject) }
    }
}
