import FoundationEssentials
import MartletClient
import MartletSchemaCore

extension JSONEncoder {
    /// Writes what `AvroSchema.encode(codable:)` takes.
    static func avro() -> JSONEncoder {
        let encoder = standard()
        encoder.nonConformingFloatEncodingStrategy = .convertToString(
            positiveInfinity: "Infinity", negativeInfinity: "-Infinity", nan: "NaN")
        encoder.dataEncodingStrategy = .custom {
            try String(decoding: $0.map(UInt16.init), as: UTF16.self).encode(to: $1)
        }
        return encoder
    }
}

extension JSONDecoder {
    static func avro() -> JSONDecoder {
        let decoder = standard()
        decoder.nonConformingFloatDecodingStrategy = .convertFromString(
            positiveInfinity: "Infinity", negativeInfinity: "-Infinity", nan: "NaN")
        decoder.dataDecodingStrategy = .custom { decoder in
            let units = try String(from: decoder).utf16
            guard units.allSatisfy({ $0 < 256 }) else { throw PayloadError("found a string in place of bytes") }
            return Data(units.map(UInt8.init))
        }
        return decoder
    }
}
