import MartletShareDelivery
import Testing

struct LetterTopicCountsTests {
    @Test func topicsThatAreNotCreatedYetCountOnceAndOnlyForTheirWorker() {
        var counts = LetterTopicCounts<String>()
        var countingCount = 0
        let requests = [("a", "ann"), ("a", "ann"), ("b", "ann"), ("c", "ann"), ("a", "ann"), ("c", "bob")]
        let answers = requests.map { topic, worker in
            counts.admit(topic, for: worker) {
                countingCount += 1
                return 998
            }
        }
        #expect(answers == [true, true, true, false, true, true])
        #expect(countingCount == 2)
    }
}
