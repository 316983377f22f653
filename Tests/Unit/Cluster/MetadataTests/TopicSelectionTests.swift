import MartletMetadata
import Testing

struct TopicSelectionTests {
    private let names = [
        "orders", "_own", "__debezium.shop", "__martlet-mirror-back", "__consumer_offsets", "_schemas",
    ]

    @Test func aBuiltInLetterTopicComesOnlyWithItsGroup() throws {
        let letters = "__share_dlq.workers"
        #expect(try !TopicSelection(included: "*,__*").selects(letters))
        #expect(try TopicSelection(included: "jobs").reasonToLeaveOut(lettersIn: letters) == nil)
        #expect(try TopicSelection(included: "jobs", excluded: "__*").reasonToLeaveOut(lettersIn: letters) != nil)
        #expect(try TopicSelection(included: "jobs", prefix: "old.").reasonToLeaveOut(lettersIn: letters) != nil)
    }

    @Test(arguments: [
        ("*", ["orders", "_own"], ["__debezium.shop", "__martlet-mirror-back"]),
        ("_*", ["_own"], ["__debezium.shop", "__martlet-mirror-back"]),
        ("*,__*", ["orders", "_own", "__debezium.shop"], ["__martlet-mirror-back"]),
        ("__deb*", ["__debezium.shop"], []),
        ("__martlet-mirror-back,__consumer_offsets", ["__martlet-mirror-back"], []),
    ])
    func whatMatchesIsMirroredOrNamed(patterns: String, copied: [String], named: [String]) throws {
        let selection = try TopicSelection(included: patterns)
        #expect(names.filter(selection.selects) == copied)
        #expect(selection.remarks(on: names).map { String($0.split(separator: " ")[1]) } == named)
    }

    @Test func anExcludedTopicNeedsNoRemark() throws {
        #expect(try TopicSelection(included: "*", excluded: "__*").remarks(on: names).isEmpty)
    }
}
