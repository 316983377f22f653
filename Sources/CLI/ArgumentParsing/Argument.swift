/// A positional argument: the `orders` of `martlet topic describe orders`.
///
/// An argument of an optional type may be omitted, an array takes all remaining words, and any other argument is
/// required.
@propertyWrapper
public struct Argument<Value> {
    let storage: ValueStorage<Value>
    let valueName: String?
    let valueKind: ValueKind
    let help: String
    let isRepeated: Bool
    let isRequired: Bool

    public var wrappedValue: Value {
        get { storage.value }
        nonmutating set { storage.set(newValue) }
    }
}

extension Argument where Value: ExpressibleByArgument {
    /// An argument that must be given.
    public init(valueName: String? = nil, kind: ValueKind? = nil, help: String) {
        storage = ValueStorage(nil) { (text, _) throws(InvalidArgument) in try Value(argument: text) }
        self.valueName = valueName
        valueKind = kind ?? Value.valueKind
        self.help = help
        isRepeated = false
        isRequired = true
    }
}

extension Argument {
    /// An argument that may be omitted.
    public init<Element: ExpressibleByArgument>(
        wrappedValue: Element? = nil, valueName: String? = nil, kind: ValueKind? = nil, help: String
    ) where Value == Element? {
        storage = ValueStorage(.some(wrappedValue)) { (text, _) throws(InvalidArgument) in
            try Element(argument: text)
        }
        self.valueName = valueName
        valueKind = kind ?? Element.valueKind
        self.help = help
        isRepeated = false
        isRequired = false
    }

    /// Takes all remaining words; at least one if `isRequired` is true.
    public init<Element: ExpressibleByArgument>(
        isRequired: Bool, valueName: String? = nil, kind: ValueKind? = nil, help: String
    ) where Value == [Element] {
        storage = ValueStorage(isRequired ? nil : []) { (text, earlier) throws(InvalidArgument) in
            (earlier ?? []) + [try Element(argument: text)]
        }
        self.valueName = valueName
        valueKind = kind ?? Element.valueKind
        self.help = help
        isRepeated = true
        self.isRequired = isRequired
    }
}

extension Argument: ParameterProperty {
    func declared(property: String) -> DeclaredParameter {
        let declaration = ParameterDeclaration(
            role: .argument, name: property, short: nil, aliases: [],
            valueName: valueName ?? kebabCase(property).uppercased(), valueKind: valueKind, summary: help,
            defaultText: nil, isRequired: isRequired, isRepeated: isRepeated)
        return DeclaredParameter(declaration: declaration, storage: storage)
    }
}
