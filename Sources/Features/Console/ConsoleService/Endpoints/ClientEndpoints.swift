import MartletAdminCore
import MartletHTTPServer
import MartletServerAdmin
import MartletTextFormats

/// The figures of one client id, and its watch.
enum ClientEndpoints {
    static var all: [Endpoint] {
        [
            Endpoint(.get, path: "/clients/{id}", handler: describe),
            Endpoint(.put, path: "/clients/{id}/watch", parameters: ["durationMs"], handler: watch),
            Endpoint(.delete, path: "/clients/{id}/watch", handler: unwatch),
        ]
    }

    private static func describe(_ call: APICall, parameters _: Parameters) throws {
        try admin(for: call).describe(completion: call.responding { $0.json })
    }

    private static func watch(_ call: APICall, parameters: Parameters) throws {
        let durationMs = try parameters.integer("durationMs", in: ClientAdmin.watchDurationsMs)
        try admin(for: call).watch(
            forMs: durationMs ?? ClientAdmin.defaultWatchMs, completion: call.respondingNoContent())
    }

    private static func unwatch(_ call: APICall, parameters _: Parameters) throws {
        try admin(for: call).unwatch(completion: call.respondingNoContent())
    }

    private static func admin(for call: APICall) throws -> ClientAdmin {
        let clientID = call[path: "id"]
        // The brokers know a longer id by its first 255 bytes, in which a clipped character may take three.
        guard clientID.utf8.count <= 257 else { throw Problem(.badRequest, detail: "the client id is too long") }
        return ClientAdmin(client: call.client, clientID: clientID)
    }
}
