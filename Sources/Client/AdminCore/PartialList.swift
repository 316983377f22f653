import MartletKafkaClientCore

/// What several brokers have reported, of which some may have failed.
package struct PartialList<Item> {
    package var items: [Item]
    /// Why items, or figures in them, are missing.
    package var problems: [ClientError]

    package init(items: [Item], problems: [ClientError] = []) {
        self.items = items
        self.problems = problems
    }

    package init(_ results: [Result<Item, ClientError>]) {
        self.init(items: results.compactMap { try? $0.get() })
        for case .failure(let error) in results { problems.append(error) }
    }
}
