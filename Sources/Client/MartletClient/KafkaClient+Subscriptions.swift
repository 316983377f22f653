import MartletKafkaClientCore

extension KafkaClient {
    /// Checks a subscription, and looks up what the consumer needs to start.
    func source(for subscription: KafkaConsumer.Subscription, configuration: KafkaConsumer.Configuration)
        async throws -> ConsumerDriver.Source
    {
        func source(reading partitions: [TopicPartition], untilEnd: Bool, readsAddedPartitions: Bool) async throws
            -> ConsumerDriver.Source
        {
            let fetching = try configuration.checked()
            guard let start = configuration.start else {
                throw KafkaError(.invalidArgument, "a consumer without a group needs a start")
            }
            let ends = try await positions(of: partitions, at: .latest, isolation: .readUncommitted)
            let starts = try await positions(of: partitions, at: start, isolation: fetching.isolationLevel)
            return .partitions(
                fetching, starts: starts, ends: untilEnd ? ends.mapValues(\.offset) : nil,
                readsAddedPartitions: readsAddedPartitions)
        }
        switch subscription {
        case .group(let group, let topics):
            try require(!topics.isEmpty, "a member of a group needs a topic")
            return .group(
                try configuration.checked(group: group, topics: topics), pattern: nil,
                commitsAutomatically: configuration.commitsAutomatically)
        case .groupMatching(let group, let text):
            let interval = try configuration.topicDiscoveryInterval.interval("topicDiscoveryInterval")
            let pattern = TopicPattern(text: text, discoveryInterval: interval)
            let topics = try await pattern.topics(in: metadata(of: nil))
            return .group(
                try configuration.checked(group: group, topics: Array(topics)), pattern: pattern,
                commitsAutomatically: configuration.commitsAutomatically)
        case .topics(let topics, let untilEnd):
            var partitions: [TopicPartition] = []
            for topic in topics {
                partitions += try await describePartitions(of: topic).map {
                    TopicPartition(topic, Int($0.index))
                }
            }
            return try await source(reading: partitions, untilEnd: untilEnd, readsAddedPartitions: !untilEnd)
        case .partitions(let partitions, let untilEnd):
            return try await source(reading: partitions, untilEnd: untilEnd, readsAddedPartitions: false)
        }
    }
}
