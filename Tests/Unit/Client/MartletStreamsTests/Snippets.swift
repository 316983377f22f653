import FoundationEssentials
import MartletClient
import MartletStreams
import Testing

// The code of the documentation, for the compiler. Tests/TidyTests/ClientTests.swift checks that all of it is here.

struct Sale: Codable {
    let item: String
    let cents: Int64
}

let sales = Topic("sales", key: .string, value: .json(Sale.self))
let itemTotals = Topic("item-totals", key: .string, value: .json(Int64.self))
let customerMinutes = Topic("customer-minutes", key: .json(Windowed<String>.self), value: .json(Int64.self))

let totals = Store("totals", key: .string, value: .int64)
let minutes = WindowStore("minutes", size: .seconds(60), grace: .seconds(10), key: .string, value: .int64)

let salesTopology = Topology { builder in
    let paid = builder.stream(from: sales).filter { _, sale in sale.cents > 0 }

    paid.aggregate(in: minutes, initial: 0) { sum, sale in sum += sale.cents }
        .finalResults.write(to: customerMinutes)

    paid.map { _, sale in (sale.item, sale.cents) }
        .repartition("by-item", key: .string, value: .int64)
        .aggregate(in: totals, initial: 0) { total, cents in total += cents }
        .changes.write(to: itemTotals)
}

@Test func aMinuteClosesAfterItsGrace() async throws {
    let driver = try TestDriver(salesTopology)
    for second in [0.0, 59, 70] {
        let time = Date(timeIntervalSince1970: second)
        try await driver.write(key: "ann", value: Sale(item: "tea", cents: 300), to: sales, at: time)
    }
    #expect(try await driver.value(for: "tea", in: totals) == 900)
    #expect(try await driver.read(customerMinutes).map(\.value) == [600])
}

func runTheTutorial() async throws {
    try await KafkaClient.withClient(.init(bootstrapServers: "localhost:9092")) { client in
        var configuration = StreamsApplication.Configuration(id: "shop", stateDirectory: "state")
        configuration.errorPolicy = .deadLetter(topic: "sales.dead")
        let application = try StreamsApplication(salesTopology, client: client, configuration: configuration)
        let reporting = Task {
            while true {
                try await Task.sleep(for: .seconds(5))
                if let cents = try? await application.value(for: "tea", in: totals) { print("tea: \(cents)") }
            }
        }
        defer { reporting.cancel() }
        try await application.run()
    }
}

func windowsJoinsAndTimers(
    builder: TopologyBuilder, customers: Topic<String, String>, payments: Topic<String, Int64>,
    receipts: Topic<String, String>
) {
    let visits = SessionStore("visits", gap: .seconds(1_800), grace: .seconds(60), key: .string, value: .int64)
    let hours = WindowStore(
        "hours", size: .seconds(3_600), advance: .seconds(300), grace: .seconds(60), key: .string, value: .int64)
    let stream = builder.stream(from: sales)
    stream.count(in: visits).finalResults.map { visit, count in (visit.key, "\(count) in a visit") }.write(to: receipts)
    stream.count(in: hours).finalResults.map { hour, count in (hour.key, "\(count) in an hour") }.write(to: receipts)
    let opening = Date(timeIntervalSince1970: 1_700_000_000)
    let plausible = builder.stream(from: sales).filter { _, _, time in time >= opening && time < .now + 60 }
    plausible.mapValues { _, sale in sale.item }.write(to: receipts)
    let names = builder.table(
        from: customers, in: Store("names", history: .seconds(7_200), key: .string, value: .string))
    builder.stream(from: sales)
        .leftJoin(names) { sale, name in "\(name ?? "somebody") bought \(sale.item)" }
        .write(to: receipts)
    let pairs = JoinStore(
        "paid", within: .seconds(600), grace: .seconds(60), key: .string, left: .json(Sale.self), right: .int64)
    builder.stream(from: sales)
        .leftJoin(builder.stream(from: payments), in: pairs) { sale, payment in payment == nil ? "unpaid" : "paid" }
        .write(to: receipts)
    let lastItems = Store("last-items", key: .string, value: .string)
    let reminders: RecordStream<String, String> = builder.stream(from: sales).process(in: lastItems, clock: .wallClock)
    { sale, context in
        context.state = sale.item
        context.timer = context.now + 3_600
    } onTimer: { context in
        context.emit("more \(context.state ?? "")?")
        context.state = nil
    }
    reminders.write(to: receipts)
}
