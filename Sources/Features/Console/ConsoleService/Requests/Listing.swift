import Admin
import KafkaClientCore
import TextFormats

enum SortKey: Comparable {
    case text(String)
    case real(Double)

    /// What is unknown comes before all numbers.
    static func number(_ value: (some BinaryInteger)?) -> SortKey { .real(value.map { Double($0) } ?? -.infinity) }
}

/// The parameters of every list.
let listParameters = ["filter", "sort", "offset", "limit"]

/// Filters, sorts and pages a list as a request says.
struct Listing<Item> {
    let sortName: String
    private let filter: String
    private let names: (Item) -> [String]
    private let key: (Item) -> SortKey
    private let tieBreaker: (Item) -> SortKey
    private let isDescending: Bool
    private let offset: Int
    private let limit: Int

    /// - Parameters:
    ///   - names: the texts in which the filter is looked for.
    ///   - keys: the first one is the default, and orders what another one finds equal.
    init(_ parameters: Parameters, names: @escaping (Item) -> [String], keys: KeyValuePairs<String, (Item) -> SortKey>)
        throws
    {
        let choices = keys.flatMap { [($0, ($0, $1, false)), ("-" + $0, ($0, $1, true))] }
        (sortName, key, isDescending) = try parameters.choice("sort", choices) ?? choices[0].1
        (self.names, tieBreaker) = (names, keys[0].value)
        filter = try parameters.text("filter")?.lowercased() ?? ""
        offset = try parameters.integer("offset", in: 0...Int.max) ?? 0
        limit = try parameters.integer("limit", in: 1...1_000) ?? 100
    }

    func matching(_ items: [Item]) -> [Item] {
        filter.isEmpty ? items : items.filter { names($0).contains { $0.lowercased().contains(filter) } }
    }

    func page(of items: [Item]) -> [Item] {
        sortedPlaces(items.map(key), items.map(tieBreaker), isDescending).dropFirst(offset).prefix(limit).map {
            items[$0]
        }
    }

    func json(_ items: [Item], problems: [ClientError] = [], encode: (Item) -> JSON) -> JSON {
        let matches = matching(items)
        return .list(page(of: matches).map(encode), total: matches.count, problems: problems)
    }
}

extension Listing where Item: JSONRepresentable {
    func json(_ items: [Item], problems: [ClientError] = []) -> JSON { json(items, problems: problems, encode: \.json) }
}

private func sortedPlaces(_ keys: [SortKey], _ tieBreakers: [SortKey], _ isDescending: Bool) -> [Int] {
    keys.indices.sorted {
        keys[$0] == keys[$1] ? tieBreakers[$0] < tieBreakers[$1] : (keys[$0] < keys[$1]) != isDescending
    }
}

extension JSON {
    static func list(_ page: [JSON], total: Int, problems: [ClientError]) -> JSON {
        JSON(members: [
            "items": .array(page), "total": .integer(total),
            "problems": problems.isEmpty ? nil : .strings(problems.map(\.message)),
        ])
    }
}
