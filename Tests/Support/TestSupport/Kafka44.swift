/// What Kafka 4.4 adds to the protocol. The definitions and recordings with which the tests compare are those of 4.3.1,
/// so anything else that Martlet has beyond them is a mistake.
///
/// `Tests/Acceptance/clients/test_kafka_4_4.py` checks the bytes of these versions.
package enum Kafka44 {
    /// The one new version of each API that has one. An API whose new version is 0 is new itself.
    package static let newVersions: [String: Int16] = [
        "ApiVersions": 5, "TxnOffsetCommit": 6, "DeleteGroups": 3, "StreamsGroupHeartbeat": 1,
        "StreamsGroupDescribe": 1, "StreamsGroupTopologyDescriptionUpdate": 0, "UnregisterController": 0,
    ]

    /// The highest levels of the features that have new ones.
    package static let featureLevels: [String: Int16] = ["metadata.version": 33, "share.version": 2]

    /// The names in 4.3 of the fields that 4.4 has renamed, by their new names.
    package static let formerNames = ["acceptableRecoveryLagLegacy": "acceptableRecoveryLag"]

    /// The new version of a message such as `DeleteGroupsRequest`; nil if it has none.
    package static func newVersion(ofMessage name: String) -> Int16? {
        newVersions.first { api, _ in name == api + "Request" || name == api + "Response" }?.value
    }
}
