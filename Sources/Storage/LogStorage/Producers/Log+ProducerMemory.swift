public import MartletClocks

/// What the producers of a log cost, and which of them it can do without.
extension Log {
    /// A producer that was heard within this time is never forgotten early. Clients give up their retries long before.
    public static var producerProtection: Interval { .seconds(15 * 60) }

    /// How many of the producers are kept in full. The others have finished their transactions, and take a fifth of that memory.
    public var fullProducerCount: Int { producers.entries.active.count }

    public func keepsInFull(producer id: Int64) -> Bool { producers.entries.active[id] != nil }

    /// Lets the silence of the producers that were read from files count from `latest`. The functions below would take their
    /// own time for that, which is too early while the clock is in doubt.
    public func noteUnknownArrivals(at latest: WallTime) { producers.replaceUnknownArrivals(by: latest) }

    /// Forgets producers silent for `limit` milliseconds (`producer.id.expiration.ms`) that have no transaction open.
    ///
    /// As in Kafka, their timestamps tell that. But a client that sends old records is not taken for silent while it is heard.
    public func expireProducers(now: WallTime, after limit: Int64) {
        producers.replaceUnknownArrivals(by: now)
        producers.expire(now: now, after: limit, recentSince: now - min(.milliseconds(limit), Log.producerProtection))
    }

    /// Forgets the producers without an open transaction that have not been heard for `producerProtection`, and the older
    /// batches of finished ones.
    public func releaseProducerMemory(now: WallTime) {
        let recentSince = now - Log.producerProtection
        producers.replaceUnknownArrivals(by: now)
        producers.dropOlderBatches(durableOffset: durableOffset)
        producers.forget { $0.lastHeard <= recentSince }
    }

    /// Forgets all but the newest batch of a producer, if it has finished its transaction.
    public func releaseMemory(ofProducer id: Int64) { producers.dropOlderBatches(of: id, durableOffset: durableOffset) }

    /// Counts the producers that are silent by their timestamps, but are kept because nobody knows when they were last heard.
    /// Their batches came from a file or from another broker, less than `producerProtection` ago.
    public func countProbablySilentProducers(now: WallTime) -> Int {
        let recentSince = now - Log.producerProtection
        producers.replaceUnknownArrivals(by: now)
        return producers.entries.active.values.count { entry in
            guard entry.transactionStart == nil, !entry.isLastHeardExact else { return false }
            return entry.lastHeard > recentSince && WallTime(timestamp: entry.lastTimestamp) <= recentSince
        }
    }
}
