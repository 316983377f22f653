/// The path of a `FieldCondition`, such as `items[0].sku`, or the part of it that is still to be followed.
///
/// The record decides what its steps are, so it is kept as text. `a.b` leads to the field `b` of `a`, and also to a field
/// with the name `a.b`. In `items.0.sku` the number may be an index, or the name of a field.
struct DottedPath: CustomStringConvertible {
    /// A step to one element of an array.
    struct IndexStep {
        let index: Int
        let rest: DottedPath
    }

    private let bytes: ArraySlice<UInt8>

    /// Returns nil unless the text consists of names with dots between them, each perhaps with indexes. It may begin with
    /// an index.
    init?(_ text: [UInt8]) {
        let segments = text.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
        guard segments.allSatisfy(Self.isWellFormed(segment:)) else { return nil }
        bytes = text[...]
    }

    private init(unchecked bytes: ArraySlice<UInt8>) {
        self.bytes = bytes
    }

    private static func isWellFormed(segment: ArraySlice<UInt8>) -> Bool {
        let name = segment.prefix { !"[]".utf8.contains($0) }
        var rest = DottedPath(unchecked: segment.dropFirst(name.count))
        let beginsPathWithIndex = segment.startIndex == 0 && !rest.isEmpty
        while let step = rest.leadingIndex { rest = step.rest }
        return rest.isEmpty && (!name.isEmpty || beginsPathWithIndex)
    }

    var isEmpty: Bool { bytes.isEmpty }

    var description: String { String(decoding: bytes, as: UTF8.self) }

    /// The last step that cannot be an index. It is empty if there is none.
    var lastName: [UInt8] {
        let steps = bytes.split(whereSeparator: ".[]".utf8.contains)
        let name = steps.last { Int(String(decoding: $0, as: UTF8.self)) == nil }
        return Array(name ?? [])
    }

    /// The first step, if it has the form `[N]`.
    var leadingIndex: IndexStep? {
        guard bytes.first == UInt8(ascii: "[") else { return nil }
        let digits = Self.leadingDigits(of: bytes.dropFirst())
        guard bytes[digits.endIndex...].first == UInt8(ascii: "]") else { return nil }
        return indexStep(digits: digits, length: digits.count + 2)
    }

    /// The first step, if it has only digits.
    var leadingNumber: IndexStep? {
        let digits = Self.leadingDigits(of: bytes)
        return indexStep(digits: digits, length: digits.count)
    }

    /// Returns the steps after a field's name; nil if the path does not lead through that field.
    func rest(after name: UnsafeRawBufferPointer) -> DottedPath? {
        guard !name.isEmpty, bytes.starts(with: name) else { return nil }
        return rest(afterCount: name.count)
    }

    private static func leadingDigits(of text: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
        text.prefix { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }
    }

    /// Returns nil if there are no digits or too many for an `Int`, and if no step ends after `length` bytes.
    private func indexStep(digits: ArraySlice<UInt8>, length: Int) -> IndexStep? {
        guard !digits.isEmpty, let index = Int(String(decoding: digits, as: UTF8.self)) else { return nil }
        guard let rest = rest(afterCount: length) else { return nil }
        return IndexStep(index: index, rest: rest)
    }

    /// Returns the steps after the first `count` bytes; nil if no step ends there.
    private func rest(afterCount count: Int) -> DottedPath? {
        let rest = bytes.dropFirst(count)
        if rest.isEmpty || rest.first == UInt8(ascii: "[") { return DottedPath(unchecked: rest) }
        return rest.first == UInt8(ascii: ".") ? DottedPath(unchecked: rest.dropFirst()) : nil
    }
}
