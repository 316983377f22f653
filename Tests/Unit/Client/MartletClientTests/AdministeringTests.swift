import MartletAdmin
import MartletClient
import Testing

@Suite(.serialized, .timeLimit(.minutes(3)))
struct AdministeringTests {
    @Test func topicsAndTheirSettings() async throws {
        try await Fixture.run { test in
            let (admin, topic) = (test.client.admin, KafkaAdmin.Resource.topic(test.name))
            await expectError(.topicExists) { try await admin.createTopic(test.name) }
            await expectError(.rejected) { try await admin.createTopic(test.name + "x", replicationFactor: .max) }
            try await admin.increasePartitions(of: test.name, to: 2)
            var partitions: [KafkaAdmin.PartitionDescription] = []
            try await onceKnown {
                partitions = try await admin.partitions(of: test.name)
                return partitions.count > 1
            }
            #expect(
                partitions.map(\.id) == [test[0], test[1]]
                    && partitions[0].inSyncReplicas.contains { $0 == partitions[0].leader })
            try await onceKnown { try await admin.topics().contains(test.name) }
            try await admin.alterSettings(of: topic, ["retention.ms": "86400001"])
            try await onceKnown {
                try await admin.settings(of: topic)["retention.ms"].map { $0.value == "86400001" && !$0.isInherited }
                    == true
            }
            try await admin.alterSettings(of: topic, ["retention.ms": nil])
            try await onceKnown { try await admin.settings(of: topic)["retention.ms"]?.isInherited == true }
            await expectError(.rejected) { try await admin.alterSettings(of: topic, ["retention.ms": "long"]) }
            try await admin.deleteTopic(test.name)
            await expectError(.notFound) { try await admin.deleteTopic(test.name) }
            await expectError(.notFound) { try await admin.partitions(of: test.name + "x") }
        }
    }

    @Test func groupsAndTheirLag() async throws {
        try await Fixture.run { test in
            let admin = test.client.admin
            try await test.write("a", "b", "c")
            #expect(try await admin.positions(of: [test[0], test[0]], at: .latest).mapValues(\.offset) == [test[0]: 3])
            let second = try await admin.positions(of: [test[0]], at: .offset(1))
            #expect(second[test[0]]?.leaderEpoch == 0)
            try await admin.setPositions(ofGroup: test.name, to: second)
            try await test.member(isManual: true) { consumer in
                #expect(try await consumer.take(1) == ["b"])
                let group = try await admin.describeGroup(test.name)
                #expect(
                    group.lag == 2 && group.members.map(\.assignment) == [[test[0]]]
                        && group.partitions[test[0]]?.lagTime != nil)
                await expectError(.rejected) {
                    try await admin.setPositions(ofGroup: test.name, to: [test[0]: .unverified(offset: 0)])
                }
                await expectError(.rejected) { try await admin.deleteGroup(test.name) }
            }
            #expect(try await admin.groups().contains(test.name))
            try await admin.deleteGroup(test.name)
            await expectError(.notFound) { try await admin.describeGroup(test.name) }
        }
    }
}

/// Waits until a change has reached the broker that responds. Before that, it may not even know the topic.
private func onceKnown(_ condition: () async throws -> Bool) async throws {
    try await eventually {
        do {
            return try await condition()
        } catch let error as KafkaError where error.code == .notFound {
            return false
        }
    }
}
