import FoundationEssentials

/// A type that holds no set and no map, so Foundation's coders can get it as it is.
///
/// They have to get `Date`, `Data`, `URL` and `Decimal` as they are, since they recognize those by their type.
protocol JSONLeaf {}

extension Bool: JSONLeaf {}
extension String: JSONLeaf {}
extension Double: JSONLeaf {}
extension Float: JSONLeaf {}
extension Int: JSONLeaf {}
extension Int8: JSONLeaf {}
extension Int16: JSONLeaf {}
extension Int32: JSONLeaf {}
extension Int64: JSONLeaf {}
extension Int128: JSONLeaf {}
extension UInt: JSONLeaf {}
extension UInt8: JSONLeaf {}
extension UInt16: JSONLeaf {}
extension UInt32: JSONLeaf {}
extension UInt64: JSONLeaf {}
extension UInt128: JSONLeaf {}
extension Date: JSONLeaf {}
extension Data: JSONLeaf {}
extension URL: JSONLeaf {}
extension Decimal: JSONLeaf {}
extension Array: JSONLeaf where Element: JSONLeaf {}
extension Optional: JSONLeaf where Wrapped: JSONLeaf {}

extension Dictionary {
    /// Whether `Codable` writes it as an object. Otherwise it is an array of keys and values in turns.
    static var isCodedAsObject: Bool { Key.self is any CodingKeyRepresentable.Type }
}
