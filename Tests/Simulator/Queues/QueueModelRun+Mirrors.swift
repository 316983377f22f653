import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletMirrorTools
import MartletMirroring
import MartletModelSupport
import MartletRuntime

extension QueueModelRun {
    func createMirror(in target: Site) throws {
        driver.note("\(target.name) mirrors \(site.name)")
        try target.awaitHealth()
        let settings: [String: String?] = [
            MirrorSettings.Key.source.rawValue: site.brokers.map { "10.0.0.\($0):9092" }.joined(separator: ","),
            MirrorSettings.Key.topics.rawValue: "*",
        ]
        try target.client.send(MirrorCommand(.create, site.name, settings: settings))
    }

    /// Does what `martlet mirror promote` does. The producers stop before it, and the workers before or after it.
    func promote(_ target: Site) throws {
        try pauseClients()
        let areWorkersRunning = generator.chance(0.5)
        if areWorkersRunning { traffic.change { $0.workers = .busy } }
        driver.note("\(target.name) is promoted, \(areWorkersRunning ? "with" : "without") running workers")
        try driver.eventually("promotion") { try runPromotion(in: target) }
        try pauseClients()
        try checkHistory()
        model.counts.add(.promoted)
    }

    private func runPromotion(in target: Site) throws {
        let obstacles = Shared<[String]>([])
        do {
            try target.client.call(within: .seconds(180)) {
                [name = site.name] (links, done: @escaping AdminCompletion<Void>) in
                let session = MirrorSession(
                    client: links.client, loop: links.loop, eventLoop: links.eventLoop, hint: { $0 },
                    report: { event in
                        if case .waiting(let reasons) = event { obstacles.change { $0 = reasons } }
                    }, fail: { done(.failure(ClientError(.refused, "\($0)"))) })
                let promotion = Promotion(of: name, topics: [], quietMs: 1_000, skippedGroups: [], session) { _, _ in
                    done(.success(()))
                }
                promotion.awaitEnd()
            }
        } catch let failure as ModelFailure {
            throw ModelFailure("promotion: \(failure); it waits for \(obstacles.change { $0 })")
        }
    }

    /// Checks the settings and the start offsets of the new site. To the model, the move is a reset to these offsets.
    func adoptPromotedQueue() throws {
        let settings: [String: String] = try site.client.call {
            $0.client.admin.groups.shareSettings(of: QueueModel.name, completion: $1)
        }
        guard model.settings.current.texts.allSatisfy({ settings[$0.key] == $0.value }) else {
            throw ModelFailure("promotion: the group has \(settings) instead of \(model.settings.current)")
        }
        // The log's end would include the marker of the promotion.
        let lastLetter = try site.client.readDeadLetters(in: [QueueModel.letters]).last
        model.leaveSite(keepingLettersBelow: lastLetter.map { $0.offset + 1 } ?? 0, at: now)
        // Dead letters wait until a user of this site is the author of the settings.
        try configureGroup(with: settings)
        let progress = try site.client.progress(ofShareGroup: QueueModel.name)
        for (partition, log) in try site.client.bounds(ofAll: model.topicPartitions) {
            guard let start = progress[partition]?.start else {
                throw ModelFailure("promotion: the group has no position in \(partition)")
            }
            driver.note("\(partition) has \(log), and the group starts at \(start)")
            try model.checkIsFinished(partition, below: max(start, log.lowerBound))
            model[partition].moveLogStart(to: log.lowerBound, at: now)
            model[partition].reset(to: start, during: now...now)
        }
        // A topic that is mirrored from a single broker has one replica.
        for partition in model.topicPartitions + [QueueModel.letters] {
            try site.client.move(partition, to: site.brokers.shuffled(using: &generator))
        }
        try driver.pass(.seconds(1))
        try site.awaitHealth()
    }
}
