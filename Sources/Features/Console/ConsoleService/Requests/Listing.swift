import MartletAdminCore
import MartletKafkaClientCore
import MartletTextFormats

/// A value by which a list is sorted.
enum SortKey: Comparable {
    case text(String)
    case real(Double)

    /// Returns the key of an integer. An unknown one sorts before all others.
    static func number(_ value: (some BinaryInteger)?) -> SortKey {
        guard let value else { return .real(-.infinity) }
        return .real(Double(value))
    }
}

/// The parameters of every list.
let listParameters = ["filter", "sort", "offset", "limit"]

/// Filters, sorts and pages a list as a request says.
struct Listing<Item> {
    /// A value of the parameter `sort`: the name of a key, with `-` before it for a descending order.
    struct Order {
        let keyName: String
        let key: (Item) -> SortKey
        let isDescending: Bool
    }

    let order: Order
    private let filter: String
    private let names: (Item) -> [String]
    private let tieBreaker: (Item) -> SortKey
    private let offset: Int
    private let limit: Int

    /// Reads `listParameters`.
    ///
    /// - Parameters:
    ///   - names: the texts in which the filter is looked for.
    ///   - keys: the first one is the default, and orders what another one finds equal.
    init(_ parameters: Parameters, names: @escaping (Item) -> [String], keys: KeyValuePairs<String, (Item) -> SortKey>)
        throws
    {
        var choices: [(name: String, value: Order)] = []
        for (name, key) in keys {
            choices.append((name, Order(keyName: name, key: key, isDescending: false)))
            choices.append(("-" + name, Order(keyName: name, key: key, isDescending: true)))
        }
        order = try parameters.choice("sort", among: choices) ?? choices[0].value
        self.names = names
        tieBreaker = keys[0].value
        filter = try parameters.text("filter")?.lowercased() ?? ""
        offset = try parameters.integer("offset", in: 0...Int.max) ?? 0
        limit = try parameters.integer("limit", in: 1...1_000) ?? 100
    }

    /// Returns the items with a name that contains the filter, in any case.
    func matching(_ items: [Item]) -> [Item] {
        guard !filter.isEmpty else { return items }
        return items.filter { item in
            names(item).contains { name in name.lowercased().contains(filter) }
        }
    }

    /// Sorts the items, and returns those of the requested page.
    func page(of items: [Item]) -> [Item] {
        // Each key is computed once, since some look up a schema.
        let keys = items.map(order.key)
        let indices = sortedIndices(by: keys, tieBreakers: items.map(tieBreaker), isDescending: order.isDescending)
        return indices.dropFirst(offset).prefix(limit).map { items[$0] }
    }

    /// Returns the body of the response: the requested page of the matching items.
    func json(_ items: [Item], problems: [ClientError] = [], encode: (Item) -> JSON) -> JSON {
        let matches = matching(items)
        return .list(page(of: matches).map(encode), total: matches.count, problems: problems)
    }
}

extension Listing where Item: JSONRepresentable {
    func json(_ items: [Item], problems: [ClientError] = []) -> JSON { json(items, problems: problems, encode: \.json) }
}

private func sortedIndices(by keys: [SortKey], tieBreakers: [SortKey], isDescending: Bool) -> [Int] {
    keys.indices.sorted { left, right in
        if keys[left] == keys[right] { return tieBreakers[left] < tieBreakers[right] }
        let isAscending = keys[left] < keys[right]
        return isDescending ? !isAscending : isAscending
    }
}

extension JSON {
    /// Returns one page of a list of `total` items. `problems` say why the list may be incomplete.
    static func list(_ page: [JSON], total: Int, problems: [ClientError]) -> JSON {
        JSON(members: [
            "items": .array(page), "total": .integer(total),
            "problems": problems.isEmpty ? nil : .strings(problems.map(\.message)),
        ])
    }
}
