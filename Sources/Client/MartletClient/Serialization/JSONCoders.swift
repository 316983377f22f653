package import FoundationEssentials
import MartletTextFormats

extension JSONEncoder {
    package static func standard() -> JSONEncoder {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        // Foundation's ISO 8601 drops fractions of seconds.
        encoder.dateEncodingStrategy = .custom { date, encoder in
            guard
                let text = Int(exactly: (date.timeIntervalSince1970 * 1e6).rounded()).flatMap(
                    TemporalFormat.instant.text)
            else {
                throw KafkaError(.serialization, "a date is outside the years 0 to 9999")
            }
            try text.encode(to: encoder)
        }
        return encoder
    }
}

extension JSONDecoder {
    package static func standard() -> JSONDecoder {
        let decoder = JSONDecoder()
        decoder.dateDecodingStrategy = .custom { decoder in
            let text = try String(from: decoder)
            return try TemporalFormat.instant.number(from: text).map { Date(timeIntervalSince1970: Double($0) / 1e6) }
                ?? Date(text, strategy: .iso8601)
        }
        return decoder
    }
}
