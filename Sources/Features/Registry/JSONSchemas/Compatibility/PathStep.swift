/// The way from a value to a part of it.
enum PathStep {
    case here, otherProperties, otherItems
    case property(ArraySlice<UInt8>)
    case item(Int)

    /// A path such as `$.visitor.tags[*]`. A very long one is shortened to its end.
    static func path(_ steps: [PathStep]) -> String {
        let limit = 64
        return (steps.count > limit ? "$…" : "$") + steps.suffix(limit).map(\.text).joined()
    }

    private var text: String {
        switch self {
        case .here: ""
        case .otherProperties: ".*"
        case .otherItems: "[*]"
        case .property(let name): "." + excerpt(name)
        case .item(let index): "[\(index)]"
        }
    }
}
