import MartletKafkaProtocol
import MartletLogStorage
import Testing

@testable import MartletPartitions

struct AppendErrorTests {
    @Test func producersGetKafkasCodes() {
        let codes: [AppendError: Int16] = [
            .corruptMessage: 2, .messageTooLarge: 10, .recordListTooLarge: 18, .outOfOrderSequence: 45,
            .invalidProducerEpoch: 47, .invalidTransactionState: 48, .transactionCoordinatorFenced: 52, .storage: 56,
        ]
        for (error, code) in codes { #expect(error.code.rawValue == code) }
    }
}
