import Foundation
import MartletAdmin
import MartletClient
import MartletStreams

@main
struct Command {
    static let usage =
        "usage: CLIENT_PROPERTIES=FILE payments worker STATE_DIRECTORY | pay ACCOUNT CENTS | load COUNT | balances | audit"

    let client: KafkaClient

    static func main() async {
        guard let file = ProcessInfo.processInfo.environment["CLIENT_PROPERTIES"] else { fail(usage) }
        do {
            try await KafkaClient.withClient(.init(propertiesFile: file)) {
                try await Command(client: $0).run(Array(CommandLine.arguments.dropFirst()))
            }
        } catch {
            fail("error: \(error)")
        }
    }

    private func run(_ words: [String]) async throws {
        switch (words.first, words.count, words.last.flatMap { Int($0) }) {
        case ("worker", 2, _): try await work(stateDirectory: words[1])
        case ("pay", 3, let cents?):
            try await client.producer.send(payments.record(key: words[1], value: Payment(cents: cents)))
        case ("load", 2, let count?) where count >= 0: try await load(count)
        case ("balances", 1, _):
            for (name, account) in try await settledAccounts().sorted(by: { $0.key < $1.key }) {
                say("\(name): \(account.cents) cents, \(account.accepted) accepted, \(account.declined) declined")
            }
        case ("audit", 1, _): try await audit()
        default: fail(Self.usage)
        }
    }

    private func work(stateDirectory: String) async throws {
        var configuration = StreamsApplication.Configuration(id: "payments", stateDirectory: stateDirectory)
        configuration.errorPolicy = .deadLetter(topic: "payments.invalid")
        try await StreamsApplication(bank, client: client, configuration: configuration).run()
    }

    /// Writes random payments, about a thousand a second.
    private func load(_ count: Int) async throws {
        try await client.withProducer { producer in
            for number in 0..<count {
                try await producer.enqueue(
                    payments.record(
                        key: "account-\(Int.random(in: 1...20))", value: Payment(cents: .random(in: -1_000...1_000))))
                if number % 20 == 0 { try await Task.sleep(for: .milliseconds(20)) }
            }
        }
    }

    /// The balances, when the workers have done all payments so far.
    private func settledAccounts() async throws -> [String: Account] {
        let partitions = try await client.admin.partitions(of: payments.name).map(\.id)
        let ends = try await client.admin.positions(of: partitions, at: .latest)
        while true {
            do {
                let progress = try await client.admin.describeGroup("payments").partitions
                if ends.allSatisfy({ progress[$0]?.committed ?? 0 >= $1.offset }) { break }
            } catch let error as KafkaError where error.code == .notFound {}
            try await Task.sleep(for: .milliseconds(100))
        }
        var accounts: [String: Account] = [:]
        try await client.withConsumer(.topics([balances.name], untilEnd: true)) { consumer in
            for try await record in consumer.records {
                let (name, account) = try await balances.decode(record)
                accounts[name] = account
            }
        }
        return accounts
    }

    /// Computes the balances anew from all payments, while no more arrive.
    private func audit() async throws {
        var expected: [String: Account] = [:]
        try await client.withConsumer(.topics([payments.name], untilEnd: true), from: .earliest) { consumer in
            for try await record in consumer.records {
                if let (name, payment) = try? await payments.decode(record) {
                    expected[name, default: Account()].apply(payment)
                }
            }
        }
        guard try await settledAccounts() == expected else { fail("the balances differ from the payments") }
        say(
            "\(expected.count) balances match \(expected.values.map { $0.accepted + $0.declined }.reduce(0, +)) payments"
        )
    }
}

/// Prints at once, also into a pipe.
func say(_ line: String) { FileHandle.standardOutput.write(Data((line + "\n").utf8)) }

func fail(_ line: String) -> Never {
    FileHandle.standardError.write(Data((line + "\n").utf8))
    exit(1)
}
