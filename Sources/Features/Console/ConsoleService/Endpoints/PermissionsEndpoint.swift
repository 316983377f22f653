import MartletAdminCore
import MartletAuthorization
import MartletBytes
import MartletHTTPServer
import MartletMetadata
import MartletTextFormats

/// Tells callers what they may do, so that the console offers nothing else. A question is no attempt, and is not
/// audited. The response does not depend on whether a resource exists.
enum PermissionsEndpoint {
    /// One resource, as `TYPE:NAME`; or any resource of a type, as `TYPE`.
    private struct Question: Hashable {
        let text: String
        let type: ResourceType
        let name: String?

        init?(_ text: String) {
            let parts = text.utf8.split(separator: UInt8(ascii: ":"), maxSplits: 1, omittingEmptySubsequences: false)
            let words = parts.map { String(decoding: $0, as: UTF8.self) }
            guard let type = ResourceType.allCases.first(where: { $0.name == words.first }) else { return nil }
            self.text = text
            self.type = type
            name = type == .cluster ? Resource.cluster.name.text : words.dropFirst().first
        }
    }

    private static let maximumResources = 100

    static var endpoint: Endpoint { Endpoint(.get, path: "/permissions", parameters: ["resource"], handler: list) }

    private static func list(_ call: APICall, parameters: Parameters) throws {
        let expected = "resources like cluster, topic or topic:orders"
        let given = try parameters.list("resource", of: expected, atMost: maximumResources) { json in
            json.stringValue.flatMap(Question.init)
        }
        let questions: [Question] = try given ?? parameters.missing("resource")
        // A question about a whole type may go through all rules of the user, so none is answered twice.
        let items = Set(questions).sorted { $0.text < $1.text }.map { question in
            let operations = allowedOperations(of: call.caller, on: question)
            return JSON(members: ["resource": .string(question.text), "operations": .strings(operations.map(\.name))])
        }
        call.respond(HTTPResponse(JSON(members: ["items": .array(items)])))
    }

    private static func allowedOperations(of caller: Caller, on question: Question) -> [AclOperation] {
        // DELETE on the cluster allows deleting any topic, although KIP-430 does not report it.
        let operations = question.type.operations + (question.type == .cluster ? [.delete] : [])
        guard let authorizer = caller.restrictingAuthorizer else { return operations }
        let requester = caller.requester
        return operations.filter { operation in
            guard let name = question.name else { return authorizer.allows(requester, operation, onAny: question.type) }
            return authorizer.decide(requester, operation, Resource(question.type, name)).isAllowed
        }
    }
}
