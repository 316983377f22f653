import FoundationEssentials
import MartletAdmin
import MartletClient
import Testing

@Suite(.serialized, .timeLimit(.minutes(3)))
struct SharingTests {
    @Test func releasedAndForgottenRecordsComeAgain() async throws {
        try await Fixture.run { test in
            try await test.client.admin.alterSettings(of: .group(test.name), ["share.auto.offset.reset": "earliest"])
            try await test.awaitChanges()
            try await test.write("accept", "release", "reject", "forget")
            try await test.client.withShareConsumer(group: test.name, topics: [test.name]) { consumer in
                let first = try await consumer.take(4)
                first[0].accept()
                first[0].release()
                first[1].release()
                first[2].reject()
                first[3].renew()
                try await consumer.commit()
                let again = try await consumer.take(1)[0]
                #expect(again.record.text == "release" && again.count == 2)
                again.accept()
            }
            try await test.write("new")
            let rest = try await test.client.withShareConsumer(group: test.name, topics: [test.name]) {
                try await $0.take(2)
            }
            #expect(rest.map { "\($0.record.text) \($0.count)" }.sorted() == ["forget 2", "new 1"])
        }
    }

    @Test func aDelayedRecordAndItsKeyWaitForItsTime() async throws {
        try await FaultyProxy.run { test, _ in
            let settings = [
                "share.auto.offset.reset": "earliest", "martlet.share.order": "key",
                "martlet.share.delay.max.ms": "60000",
            ]
            try await test.client.admin.alterSettings(of: .group(test.name), settings)
            var delayed = ProducerRecord(topic: test.name, key: "ann", value: "first")
            let due = Date(timeIntervalSinceNow: 1)
            delayed.deliverAt = due
            let records = [delayed, ProducerRecord(topic: test.name, key: "ann", value: "second")]
            try await test.client.withProducer { producer in
                for record in records { try await producer.send(record) }
            }
            try await test.client.withShareConsumer(group: test.name, topics: [test.name]) { consumer in
                for expected in ["first", "second"] {
                    let delivery = try await consumer.take(1)[0]
                    #expect(delivery.record.text == expected && Date() >= due)
                    delivery.accept()
                }
            }
        }
    }

    @Test func finishEndsAWaitingWorker() async throws {
        try await Fixture.run { test in
            try await test.client.withShareConsumer(group: test.name, topics: [test.name]) { consumer in
                async let next = consumer.deliveries.next()
                try await test.awaitChanges()
                consumer.finish()
                let delivery = try await next
                #expect(delivery == nil)
            }
        }
    }

    @Test func recordsThatNoTaskHasTakenDoNotCountAsDelivered() async throws {
        try await FaultyProxy.run { test, _ in
            try await test.client.admin.alterSettings(of: .group(test.name), ["share.auto.offset.reset": "earliest"])
            try await test.write("a", "b", "c")
            for expected in ["a", "b", "c"] {
                try await test.client.withShareConsumer(group: test.name, topics: [test.name]) { consumer in
                    let delivery = try await consumer.take(1)[0]
                    #expect(delivery.record.text == expected && delivery.count == 1)
                    delivery.accept()
                }
            }
        }
    }
}

extension KafkaShareConsumer {
    func take(_ count: Int) async throws -> [Delivery] {
        try await deliveries.prefix(count).reduce(into: []) { $0.append($1) }
    }
}
