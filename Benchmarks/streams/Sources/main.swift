import MartletClient
import MartletStreams

// The Swift side of swift_streams.py, and the same programs as Count.java and Join.java:
// `count count|join BOOTSTRAP ID STATE_DIRECTORY`.
let arguments = CommandLine.arguments
let id = arguments[3]

let counting = Topology { [id] builder in
    let store = WindowStore("counts", size: .seconds(60), grace: .seconds(10), key: .string, value: .int64)
    builder.stream(from: Topic("events", key: .string, value: .bytes))
        .count(in: store).changes
        .map { window, count in ("\(window.key)@\(window.startMs)", count) }
        .write(to: Topic(id, key: .string, value: .int64))
}

let joining = Topology { [id] builder in
    let plans = builder.table(
        from: Topic("plans", key: .string, value: .int64), in: Store("plans", key: .string, value: .int64))
    builder.stream(from: Topic("events", key: .string, value: .bytes))
        .repartition("users", key: .string, value: .bytes)
        .leftJoin(plans) { _, plan in plan ?? -1 }
        .write(to: Topic(id, key: .string, value: .int64))
}

try await KafkaClient.withClient(.init(bootstrapServers: arguments[2])) { client in
    let configuration = StreamsApplication.Configuration(id: id, stateDirectory: arguments[4])
    let topology = arguments[1] == "join" ? joining : counting
    try await StreamsApplication(topology, client: client, configuration: configuration).run()
}
