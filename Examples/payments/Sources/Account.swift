import MartletClient

/// A deposit, or with a negative amount a withdrawal.
struct Payment: Codable {
    let cents: Int
}

struct Account: Codable, Equatable {
    var cents = 0
    var accepted = 0
    var declined = 0

    /// Declines what would overdraw the account.
    mutating func apply(_ payment: Payment) {
        let (sum, overflow) = cents.addingReportingOverflow(payment.cents)
        if overflow || sum < 0 { declined += 1 } else { (cents, accepted) = (sum, accepted + 1) }
    }
}

/// Both have the account's name as their key, and as many partitions. So an account has the same partition in both.
let payments = Topic("payments", key: .string, value: .json(Payment.self))
let balances = Topic("payments.balances", key: .string, value: .json(Account.self))

extension KafkaClient {
    /// The latest balances in some partitions of their topic.
    func accounts(in subscription: KafkaConsumer.Subscription) async throws -> [String: Account] {
        try await withConsumer(subscription, from: .earliest) { consumer in
            var accounts: [String: Account] = [:]
            for try await record in consumer.records {
                let (name, account) = try await balances.decode(record)
                accounts[name] = account
            }
            return accounts
        }
    }
}
