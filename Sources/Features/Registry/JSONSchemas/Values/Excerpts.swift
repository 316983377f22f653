/// The start of a text from a schema or a payload, short enough for a message and on one line.
func excerpt(_ text: some Collection<UInt8>) -> String {
    let limit = 120
    let start = String(decoding: text.prefix(limit).map { max($0, UInt8(ascii: " ")) }, as: UTF8.self)
    return text.count > limit ? start + "…" : start
}

func quoted(_ text: some Collection<UInt8>) -> String { "\"\(excerpt(text))\"" }

/// The first few items, and how many more there are.
func listed(_ items: [String]) -> String {
    let limit = 8
    return items.prefix(limit).joined(separator: ", ") + (items.count > limit ? " and \(items.count - limit) more" : "")
}
