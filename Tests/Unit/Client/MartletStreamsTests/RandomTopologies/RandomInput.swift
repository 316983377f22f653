import MartletBytes
import MartletClient

/// Records in the order in which they are written. No two have the same time.
struct RandomInput {
    enum Disorder {
        case none
        /// The records of the streams are delayed by less than the grace.
        case withinGrace
        /// Those of the table too, and by any time.
        case unlimited
    }

    struct Record {
        let topic: String
        let key: String
        /// Nil only in the table.
        let value: Int64?
        let time: Int64
    }

    /// The records from this time on close all earlier windows, for each key that an operator can give them.
    static let closingTime: Int64 = 100_000

    private(set) var records: [Record] = []

    init(for recipe: Recipe, disorder: Disorder, using generator: inout SeededGenerator) {
        let topics = recipe.inputs.sorted() + [Recipe.main.name]
        var arrivals: [(time: Int64, record: Record)] = []
        var time: Int64 = 1_000
        for number in 0..<60 as Range<Int64> {
            time += .random(in: 1...9, using: &generator)
            let topic = topics.randomElement(using: &generator) ?? ""
            let isTable = topic == Recipe.table.name
            let key = "\(Int64.random(in: 0..<Recipe.keyCount, using: &generator))"
            let longestDelay =
                switch disorder {
                case .none: 0 as Int64
                case .withinGrace: isTable ? 0 : Recipe.grace - 1
                case .unlimited: number % 3 == 0 ? 6 * Recipe.grace : 0
                }
            let record = Record(topic: topic, key: key, value: isTable && number % 4 == 0 ? nil : number, time: time)
            arrivals.append((time: time + .random(in: 0...longestDelay, using: &generator), record: record))
        }
        records = arrivals.sorted { $0.time < $1.time }.map(\.record)
        for key in 0..<Recipe.keyCount {
            for value in 901...904 as ClosedRange<Int64> {
                let time = Self.closingTime + Int64(records.count)
                records.append(Record(topic: Recipe.main.name, key: "\(key)", value: value, time: time))
            }
        }
    }

    func producerRecords() async throws -> [ProducerRecord] {
        var written: [ProducerRecord] = []
        for record in records {
            let topic = Topic(record.topic, key: .string, value: .optional(.int64))
            written.append(try await topic.record(key: record.key, value: record.value, timestamp: time(record.time)))
        }
        return written
    }
}

/// What an application has written, without the results of the closing records.
struct Outcome: Equatable {
    private let results: [String]
    private let lateTimes: [Int64]

    init(results: [(key: String, value: String, time: Int64)], lateTimes: [Int64]) {
        self.results = results.filter { $0.time < RandomInput.closingTime }.map { "\($0.time) \($0.key): \($0.value)" }
            .sorted()
        self.lateTimes = lateTimes.sorted()
    }

    init(outputs: [ConsumerRecord], late: [ConsumerRecord]) {
        func text(_ bytes: [UInt8]?) -> String { String(decoding: bytes ?? [], as: UTF8.self) }
        self.init(
            results: outputs.map { (key: text($0.key), value: text($0.value), time: $0.timestampMs) },
            lateTimes: late.map { $0.headers[text: "__streams.late.time"].flatMap { Int64($0) } ?? -1 })
    }
}

func partition(ofKey key: [UInt8], count: Int) -> Int {
    KafkaProducer.Configuration().partitioner.partition(ofKey: key, partitionCount: count)
}
