import MartletBytes

/// Each context numbers its schemas by itself.
struct SchemaID: Hashable, Sendable {
    let context: Name
    let number: Int32
}
