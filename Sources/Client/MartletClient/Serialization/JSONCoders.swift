import AvroSchemas
import FoundationEssentials
import SchemaCore

extension JSONEncoder {
    static func standard() -> JSONEncoder {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        // Foundation's ISO 8601 drops fractions of seconds.
        encoder.dateEncodingStrategy = .custom { date, encoder in
            guard let text = Int(exactly: (date.timeIntervalSince1970 * 1e6).rounded()).flatMap(AvroSchema.text) else {
                throw PayloadError("a date is outside the years 0 to 9999")
            }
            try text.encode(to: encoder)
        }
        return encoder
    }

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
    static func standard() -> JSONDecoder {
        let decoder = JSONDecoder()
        decoder.dateDecodingStrategy = .custom { decoder in
            let text = try String(from: decoder)
            return try AvroSchema.microseconds(in: text).map { Date(timeIntervalSince1970: Double($0) / 1e6) }
                ?? Date(text, strategy: .iso8601)
        }
        return decoder
    }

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
