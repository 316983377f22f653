package enum Comparison: String {
    case equal = "=="
    case notEqual = "!="
    case less = "<"
    case lessOrEqual = "<="
    case greater = ">"
    case greaterOrEqual = ">="
}

package enum Arithmetic: String {
    case add = "+"
    case subtract = "-"
    case multiply = "*"
    case divide = "/"
    case remainder = "%"
}

/// The functions of one argument.
package enum Conversion: String, CaseIterable {
    case size, int, double, string, timestamp, duration, lowerAscii, upperAscii

    var makesTime: Bool { self == .timestamp || self == .duration }
}

package enum StringTest: String, CaseIterable {
    case contains, startsWith, endsWith
}

package enum Quantifier: String, CaseIterable {
    case exists, all
}
