import MartletClient
import MartletStreams

// The Swift side of swift_streams.py, and the same program as Count.java: `count BOOTSTRAP ID STATE_DIRECTORY`.
let arguments = CommandLine.arguments
let id = arguments[2]

let topology = Topology { [id] builder in
    let store = WindowStore("counts", size: .seconds(60), grace: .seconds(10), key: .string, value: .int64)
    builder.stream(from: Topic("events", key: .string, value: .bytes))
        .count(in: store).changes
        .map { window, count in ("\(window.key)@\(window.startMs)", count) }
        .write(to: Topic(id, key: .string, value: .int64))
}

try await KafkaClient.withClient(.init(bootstrapServers: arguments[1])) { client in
    let configuration = StreamsApplication.Configuration(id: id, stateDirectory: arguments[3])
    try await StreamsApplication(topology, client: client, configuration: configuration).run()
}
