import MartletTextFormats

/// How JSON stands for an Avro value.
enum Notation {
    /// For people: logical types have their usual forms, and a union's value may be wrapped.
    case readable
    /// For `Codable`: as `readable`, but dates and timestamps are those of `TemporalFormat.instant`, decimals and times are
    /// numbers, no value is wrapped, and a missing field is null if it may be.
    case codable
    /// As the specification has it for the default of a field, which knows neither.
    case fieldDefault
}

/// A value that contains no other, in one of the three ways in which it is written.
enum Scalar {
    case integer(Int)
    /// Bytes with their length in front.
    case sized([UInt8])
    case raw([UInt8])
}

extension AvroType {
    /// A point in time outside the years 0 to 9999 stays a number.
    func readable(_ number: Int, _ notation: Notation) -> JSON {
        guard case .temporal(let format) = logicalType,
            let text = notation == .codable ? format.instantText(of: number) : format.text(of: number)
        else {
            return .integer(number)
        }
        return .string(text)
    }

    func readable(_ bytes: UnsafeRawBufferPointer, _ notation: Notation) throws(ValueError) -> JSON {
        switch logicalType {
        case .decimal(let format) where format.isReadable:
            (notation == .codable ? JSON.number : JSON.string)(try format.text(of: Array(bytes)))
        case .uuid: .string(UUIDFormat.text(of: bytes))
        default: JSON(latin1: bytes)
        }
    }

    /// Nil if the value does not fit, or if this type contains others.
    ///
    /// A decimal is charged to the budget, since a text as short as `1e999`, or a field that is left out, can stand for a long one.
    func scalar(from value: JSON, _ notation: Notation, spending budget: inout Budget) throws(ValueError) -> Scalar? {
        let result = scalar(from: value, notation)
        guard case .decimal(let format) = logicalType else { return result }
        switch result {
        case .sized(let bytes), .raw(let bytes):
            guard budget.spend(format.conversionSteps(byteCount: bytes.count)) else { throw .tooLarge }
        case .integer, nil: break
        }
        return result
    }

    private func scalar(from value: JSON, _ notation: Notation) -> Scalar? {
        let logicalType = notation == .fieldDefault ? nil : logicalType
        switch (shape, value) {
        case (.primitive(.null), .null): return .raw([])
        case (.primitive(.boolean), .bool(let flag)): return .raw([flag ? 1 : 0])
        case (.primitive(.int), .number): return value.int32Value.map(Scalar.integer)
        case (.primitive(.long), .number): return value.integerValue.map(Scalar.integer)
        case (.primitive(.int), .string(let text)), (.primitive(.long), .string(let text)):
            guard case .temporal(let format) = logicalType else { return nil }
            return (notation == .codable ? format.number(ofInstant: text) : format.number(from: text)).map(
                Scalar.integer)
        case (.primitive(.float), _): return value.number(Float.self).map { .raw(Array(littleEndian: $0.bitPattern)) }
        case (.primitive(.double), _): return value.number(Double.self).map { .raw(Array(littleEndian: $0.bitPattern)) }
        case (.primitive(.string), .string(let text)):
            if case .uuid = logicalType, UUIDFormat.bytes(from: text) == nil { return nil }
            // Foundation writes capitals, Java and Python do not, and as a key it has to be the same bytes.
            if case .uuid = logicalType, notation == .codable { return .sized(Array(text.lowercased().utf8)) }
            return .sized(Array(text.utf8))
        case (.primitive(.bytes), _): return value.bytes(as: logicalType).map(Scalar.sized)
        case (.fixed(let size), _): return value.bytes(as: logicalType).flatMap { $0.count == size ? .raw($0) : nil }
        case (.enumeration(let enumeration), .string(let symbol)):
            return enumeration.positions[ExactString(symbol)].map(Scalar.integer)
        default: return nil
        }
    }
}

extension JSON {
    /// Bytes as Avro's JSON has them: a string with the code points 0 to 255.
    init(latin1 bytes: some Sequence<UInt8>) {
        self = .string(String(decoding: bytes.map(UInt16.init), as: UTF16.self))
    }

    func bytes(as logicalType: LogicalType?) -> [UInt8]? {
        switch logicalType {
        case .decimal(let format) where format.isReadable: return (stringValue ?? numberText).flatMap(format.bytes)
        case .uuid: return stringValue.flatMap(UUIDFormat.bytes)
        default:
            guard let scalars = stringValue?.unicodeScalars, scalars.allSatisfy({ $0.value < 256 }) else { return nil }
            return scalars.map { UInt8($0.value) }
        }
    }

    fileprivate func number<Value: BinaryFloatingPoint & LosslessStringConvertible>(_: Value.Type) -> Value? {
        if let nonFiniteValue { return Value(nonFiniteValue) }
        return numberText.flatMap { Value($0) }.flatMap { $0.isFinite ? $0 : nil }
    }
}
