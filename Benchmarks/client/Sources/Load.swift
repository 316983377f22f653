import Glibc
import MartletClient

/// The Swift side of swift_client.py, and the same program as load.c: `load produce|consume|lone BOOTSTRAP TOPIC COUNT SIZE`.
@main
struct Load {
    let topic: String
    let count: Int
    let size: Int

    static func main() async throws {
        let arguments = CommandLine.arguments
        guard arguments.count == 6, let count = Int(arguments[4]), let size = Int(arguments[5]) else { exit(2) }
        try await Load(topic: arguments[3], count: count, size: size).run(arguments[1], at: arguments[2])
    }

    func run(_ mode: String, at bootstrap: String) async throws {
        var configuration = KafkaClient.Configuration(bootstrapServers: bootstrap)
        if mode == "lone" { configuration.producer.linger = .zero }
        try await KafkaClient.withClient(configuration) { client in
            switch mode {
            case "consume": try await client.withConsumer(.topics([topic]), from: .earliest, consume)
            default: try await client.withProducer { try await produce(with: $0, oneByOne: mode == "lone") }
            }
        }
    }

    func produce(with producer: KafkaProducer, oneByOne: Bool) async throws {
        let value = (0..<size).map { _ in UInt8.random(in: 0...255) }
        try await producer.send(ProducerRecord(topic: topic, key: [0, 0, 0, 0, 0, 0, 0, 0], value: value))
        let start = now()
        for number in 1..<count {
            let record = ProducerRecord(topic: topic, key: withUnsafeBytes(of: number, Array.init), value: value)
            if oneByOne { try await producer.send(record) } else { try await producer.enqueue(record) }
        }
        try await producer.flush()
        report(since: start)
    }

    func consume(with consumer: KafkaConsumer) async throws {
        var (start, records, keys) = (now(), 0, 0)
        for try await record in consumer.records {
            if records == 0 { start = now() }
            guard let key = record.key, record.withUnsafeValue({ $0?.count }) == size else { exit(1) }
            keys += key.withUnsafeBytes { $0.loadUnaligned(as: Int.self) }
            records += 1
            if records == count { break }
        }
        guard keys == count * (count - 1) / 2 else { exit(1) }
        report(since: start)
    }

    /// Seconds on the clock, and of the process's CPU time.
    func now() -> [Double] {
        [CLOCK_MONOTONIC, CLOCK_PROCESS_CPUTIME_ID].map {
            var time = timespec()
            clock_gettime($0, &time)
            return Double(time.tv_sec) + Double(time.tv_nsec) / 1e9
        }
    }

    func report(since start: [Double]) { print(zip(now(), start).map { "\($0 - $1)" }.joined(separator: " ")) }
}
