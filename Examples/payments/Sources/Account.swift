import MartletClient
import MartletStreams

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

/// Both have the account's name as their key.
let payments = Topic("payments", key: .string, value: .json(Payment.self))
let balances = Topic("payments.balances", key: .string, value: .json(Account.self))

/// Applies each payment to its account, and publishes the new balance.
let bank = Topology { builder in
    let accounts = Store("accounts", key: .string, value: .json(Account.self))
    builder.stream(from: payments)
        .aggregate(in: accounts, initial: Account()) { account, payment in account.apply(payment) }
        .changes.write(to: balances)
}
