import MartletAdminCore
import MartletHTTPServer
import MartletKafkaClientCore
import MartletServerAdmin
import MartletTextFormats

/// What the scrubber of each broker has found, and what was repaired.
enum ScrubberEndpoint {
    static var endpoint: Endpoint { Endpoint(.get, path: "/scrubber", handler: describe) }

    private static func describe(_ call: APICall, parameters _: Parameters) {
        let respond = call.responding { (list: PartialList<ScrubberStatus>) in
            JSON(members: [
                "brokers": .array(list.items.map(\.json)), "problems": .strings(list.problems.map(\.message)),
            ])
        }
        ScrubberAdmin(client: call.client).describe(completion: respond)
    }
}
