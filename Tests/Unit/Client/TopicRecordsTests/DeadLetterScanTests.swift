import MartletBytes
import MartletKafkaClientCore
import Testing

@testable import MartletTopicRecords

struct DeadLetterScanTests {
    @Test(arguments: [
        ("Offset rejected by client.", "Offset rejected by client."),
        ("order 17 timed out after 2.5 s", "order # timed out after # s"),
        ("order 1,024 timed out after 30 s", "order # timed out after # s"),
        ("failed at jobs-0@17, attempt 3.", "failed at jobs-#@#, attempt #."),
        ("no user 3f2b8c1e-abcd-4e0f-9a7b-00c04fd430c8", "no user #"),
        ("HTTP 503 after 250ms", "HTTP 503 after #ms"),
        ("status code: 404", "status code: 404"),
        ("주문 17 실패", "주문 # 실패"),
        ("", "No reason was given."),
    ])
    func aReasonHasNoNumbersAndNamesItself(message: String, text: String) {
        #expect(DeadLetterReason(message: message).text == text)
        #expect(DeadLetterReason(message: text).text == text)
    }

    @Test func theReasonOfAnyReasonIsThatReason() {
        let pieces = ["1", "503", "deadbeef", "code", "x", "-", "#", ".", ",", " ", "é"]
        for number in 0..<14_641 {
            let message = [1, 11, 121, 1_331].map { pieces[number / $0 % pieces.count] }.joined()
            let reason = DeadLetterReason(message: message)
            #expect(DeadLetterReason(message: reason.text) == reason, "\(message)")
        }
    }

    @Test func shortPartitionsLeaveTheirShareOfTheLimitToLongOnes() {
        let partitions = (0..<3).map { TopicPartition(topic: "dlq.jobs", partition: $0) }
        let logs: OffsetRanges = [partitions[0]: 5..<5, partitions[1]: 0..<10, partitions[2]: 0..<1_000]
        #expect(DeadLetterScan.newest(100, of: logs) == [partitions[1]: 0..<10, partitions[2]: 910..<1_000])
        #expect(DeadLetterScan.newest(.max, of: logs) == [partitions[1]: 0..<10, partitions[2]: 0..<1_000])
    }

    @Test func aSummaryHasABoundedNumberOfReasons() {
        var summary = DeadLetterSummary(letterLimit: 0)
        for number in 0..<1_005 {
            summary.count(DeadLetterReason(message: "code \(number)"), timestamp: 0, isRetried: false)
        }
        summary.count(DeadLetterReason(message: "code 7"), timestamp: 1, isRetried: false)
        #expect(summary.reasons.count == 1_000)
        #expect(summary.reasons.first?.reason.text == "code 7")
        #expect(summary.ungroupedCount == 5)
    }
}
