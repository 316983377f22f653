/// The types of the specification, by their names.
enum Kind: String {
    case null, boolean, int, long, float, double, bytes, string
    case record, `enum`, fixed, array, map, union

    var isPrimitive: Bool {
        switch self {
        case .null, .boolean, .int, .long, .float, .double, .bytes, .string: true
        case .record, .enum, .fixed, .array, .map, .union: false
        }
    }

    var isFloatingPoint: Bool { self == .float || self == .double }
}
