import MartletTextFormats

/// What a subschema says about its values beyond what validation keeps.
struct SampleHints {
    /// Of each list of values, only so many are kept.
    private static let maximumValues = 32

    /// The values of `const`, `enum` and `examples`, in this order.
    let values: [JSON]
    let defaultValue: JSON?
    let format: String?
    /// The names in `properties`, in the order of the text.
    let propertyNames: [String]

    /// Returns nil if the subschema has no such keyword.
    init?(_ schema: JSON) {
        let constant = schema["const"].map { [$0] } ?? []
        let listed = ["enum", "examples"].flatMap { (schema[$0]?.elements ?? []).prefix(Self.maximumValues) }
        values = constant + listed
        defaultValue = schema["default"]
        format = schema["format"]?.stringValue
        propertyNames = schema["properties"]?.members?.map(\.name) ?? []
        if values.isEmpty, defaultValue == nil, format == nil, propertyNames.isEmpty { return nil }
    }
}
