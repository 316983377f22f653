import Foundation
import MartletAdmin
import MartletClient
import MartletTesting
import Testing

struct LogPositionTests {
    @Test func aPositionIsStoredAsItsProperties() throws {
        let text = #"{"topicID": "AAAAAAAAAAEAAAAAAAAAAg", "offset": 7, "leaderEpoch": 3}"#
        let position = try LogPosition(topicID: "AAAAAAAAAAEAAAAAAAAAAg", offset: 7, leaderEpoch: 3)
        #expect(try JSONDecoder().decode(LogPosition.self, from: Data(text.utf8)) == position)
        for original in [position, .unverified(offset: 7)] {
            #expect(try JSONDecoder().decode(LogPosition.self, from: JSONEncoder().encode(original)) == original)
        }
        #expect(throws: KafkaError.self) { try LogPosition(topicID: "orders", offset: 7, leaderEpoch: nil) }
    }

    @Test func storedAndLookedUpPositionsShowATruncation() async throws {
        let broker = try TestBroker(settings: Fixture.brokerSettings)
        defer { broker.stop() }
        let backup = broker.directory + "-backup"
        try await Fixture.run(broker.clientConfiguration) { test in
            try await test.write("a")
            broker.stop(keepingData: true)
            try FileManager.default.copyItem(atPath: broker.directory, toPath: backup)
            try broker.start()
            try await test.write("b", "c")
            let stored = try await test.read()[2].nextPosition
            let ends = try await test.client.admin.positions(of: [test[0]], at: .latest)
            broker.stop(keepingData: true)
            try FileManager.default.removeItem(atPath: broker.directory)
            try FileManager.default.moveItem(atPath: backup, toPath: broker.directory)
            // The second start begins an epoch after that of the lost records, as an unclean election does.
            try broker.start()
            broker.stop(keepingData: true)
            try broker.start()
            try await test.write("x", "y", "z")

            try await test.client.withConsumer(.topics([test.name])) { consumer in
                try await consumer.seek(test[0], to: stored)
                #expect(try await consumer.take(1) == ["x"])
                try await consumer.seek(test[0], to: .unverified(offset: stored.offset))
                #expect(try await consumer.take(1) == ["z"])
            }
            try await test.client.admin.setPositions(ofGroup: test.name, to: ends)
            try await test.member { consumer in
                let values = try await consumer.take(1)
                #expect(values == ["x"])
            }
        }
    }

    @Test func aPositionInADeletedTopicIsRefused() async throws {
        let broker = try TestBroker(settings: Fixture.brokerSettings)
        defer { broker.stop() }
        try await Fixture.run(broker.clientConfiguration) { test in
            let admin = test.client.admin
            try await test.write("a")
            let stored = try await test.read()[0].nextPosition
            try await admin.deleteTopic(test.name)
            try await admin.createTopic(test.name, partitions: 1)
            try await test.write("x", "y")
            await expectError(.notFound) { try await admin.setPositions(ofGroup: test.name, to: [test[0]: stored]) }
            try await test.client.withConsumer(.topics([test.name])) { consumer in
                try await consumer.seek(test[0], to: stored)
                await expectError(.notFound) { try await consumer.take(1) }
                try await consumer.seek(test[0], to: .earliest)
                #expect(try await consumer.take(1) == ["x"])
            }
        }
    }
}
