import MartletRegistryProtocol
import MartletSchemaCore
import MartletTextFormats

// A record that is read as JSON and written back keeps the bytes of its key and the meaning of its value. Where encoding
// the JSON would not achieve that, the reader adds the stored bytes as `keyOriginal` or `valueOriginal`. The writer then
// uses these bytes, and refuses JSON that no longer matches them.

extension DecodedPart {
    /// Whether the JSON is not enough to write this part back. Finding that out takes one encoding.
    ///
    /// - Parameter framed: the framing of `stored`, if a schema has decoded it.
    func needsOriginal(_ stored: UnsafeRawBufferPointer, as part: RecordPart, framed: FramedPayload?) -> Bool {
        switch roundTrip(of: stored, framed: framed) {
        case .sameBytes: false
        case .sameValue: part == .key
        case .lossy: true
        }
    }

    private func roundTrip(of stored: UnsafeRawBufferPointer, framed: FramedPayload?) -> RoundTrip {
        if case .format(let format) = encoding {
            // Only NaN has several forms.
            let copy = json.storedBytes.flatMap(format.encode(text:))
            return copy?.elementsEqual(stored) == true ? .sameBytes : .sameValue
        }
        guard let decodedBy, let framed, let (payload, indexes) = try? framed.contents(as: decodedBy.type) else {
            return .lossy
        }
        let outcome = decodedBy.schema.roundTrip(of: payload, decodedAs: json, messageIndexes: indexes)
        guard outcome == .sameBytes, !framed.isNamedInHeader else { return outcome }
        return stored.starts(with: FramedPayload.prefix(framed.identifier, messageIndexes: indexes))
            ? .sameBytes : .sameValue
    }
}

extension RecordPart {
    /// The member of a record's JSON that has the stored bytes in base64.
    var originalMember: String { self == .key ? "keyOriginal" : "valueOriginal" }

    /// Why a part is refused whose JSON is not that of its original bytes.
    var refusalOfChangedOriginal: String {
        let reason =
            switch self {
            case .key: "its producer encodes keys differently, so the new bytes may match none of its keys"
            case .value: "its JSON does not express all of the original, such as Protobuf fields that the schema lacks"
            }
        return
            "the \(self) was edited or gets another schema, but \(reason); remove \"\(originalMember)\" to write it anyway"
    }
}
