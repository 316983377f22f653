import MartletFilterLanguage

/// What a user asks of records. A record has to meet every condition that is given.
package struct RecordConditions {
    /// The whole key.
    package var key: [UInt8]?
    /// Occurs in the key, the value or a header.
    package var text: String?
    /// Whether `text` is found in any case.
    package var ignoresCase = false
    /// Each is `NAME` or `NAME=VALUE`.
    package var headers: [String] = []
    /// Filters in their short form.
    package var fields: [FieldCondition] = []
    package var expression: FilterExpression?
    /// Only these records, by partition.
    package var offsets: [Int32: Set<Int64>]?
    package var times = TimeRange.all

    package init(key: [UInt8]? = nil, headers: [String] = []) {
        self.key = key
        self.headers = headers
    }

    /// Whether every record meets the conditions, because there are none.
    package var isEmpty: Bool {
        !comparesContents && headers.isEmpty && expression == nil && offsets == nil && times == .all
    }

    /// Whether a condition asks for a header by this name.
    func namesHeader(_ name: String) -> Bool {
        headers.contains { $0 == name || $0.hasPrefix("\(name)=") } || expression?.text.contains(name) == true
    }

    /// Whether keys or values are compared, and so may have to be decoded.
    package var comparesContents: Bool {
        key != nil || text != nil || !fields.isEmpty || expression?.usesKey == true || expression?.usesValue == true
    }
}
