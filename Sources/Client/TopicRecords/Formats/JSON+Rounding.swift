import MartletTextFormats

extension JSON {
    /// The first number of which `copy` has only a rounded form.
    ///
    /// Numbers are matched by their values, and not by their places. Another schema may spell a field differently, name the
    /// branch of a union, or leave out a field that has become zero.
    func firstNumber(roundedIn copy: JSON) -> String? {
        var surplus: [ExactNumber: Int] = [:]
        for (_, number) in copy.numbers { surplus[number, default: 0] += 1 }
        let originals = numbers
        for (_, number) in originals { surplus[number, default: 0] -= 1 }
        let added = surplus.filter { $0.value > 0 }.keys
        let roundedForms = Set(added.map(\.nearestFloat)).union([0, .infinity, -.infinity])
        // A number may also be missing because it has become a date, or the name of an enum's case.
        let rounded = originals.first { _, number in
            let isMissing = surplus[number, default: 0] < 0 && number != .integer(0)
            return isMissing && roundedForms.contains(number.nearestFloat)
        }
        return rounded?.text
    }

    /// Strings count too, because Protobuf's 64-bit integers are strings.
    private var numbers: [(text: String, number: ExactNumber)] {
        if let members { return members.flatMap(\.value.numbers) }
        if let elements { return elements.flatMap(\.numbers) }
        let text = stringValue ?? description
        guard let number = ExactNumber(text) else { return [] }
        return [(text, number)]
    }
}

/// A finite number, however it is spelled.
private enum ExactNumber: Hashable {
    case integer(Int128)
    case real(Double)

    init?(_ text: String) {
        guard let real = Double(text), real.isFinite else { return nil }
        if let integer = Int128(text) ?? Int128(exactly: real) {
            self = .integer(integer)
        } else {
            self = .real(real)
        }
    }

    var nearestFloat: Float {
        switch self {
        case .integer(let integer): Float(Double(integer))
        case .real(let real): Float(real)
        }
    }
}
