extension FieldType {
    var swiftName: String {
        switch self {
        case .scalar(let scalar): scalar.swiftName
        case .string: "String"
        case .bytes: "[UInt8]"
        case .structure(let name): name
        case .array(let element): "[\(element.swiftName)]"
        }
    }

    /// The name of the structure that this type is, or that its elements are.
    var structureName: String? {
        switch self {
        case .structure(let name): name
        case .array(let element): element.structureName
        case .scalar, .string, .bytes: nil
        }
    }

    /// Whether this is an array of structures, whose elements are read with the version of the message.
    var isArrayOfStructures: Bool {
        if case .array(.structure) = self { return true }
        return false
    }
}

extension Field {
    /// The type of the property.
    var swiftType: String {
        if isErrorCode { return "ErrorCode" }
        return isNullable ? "\(type.swiftName)?" : type.swiftName
    }

    /// The expression for the value of a field that is not set.
    var swiftDefault: String {
        if isErrorCode { return ".none" }
        if defaultValue == .null { return "nil" }
        if case .number(let number) = defaultValue { return "\(number)" }
        switch type {
        case .scalar(.bool): return "\(defaultValue == .yes)"
        case .scalar(.uuid): return ".zero"
        case .scalar: return "0"
        case .string: return "\"\""
        case .bytes, .array: return "[]"
        case .structure(let name): return "\(name)()"
        }
    }

    /// The declaration of the property with its default.
    var declaration: String { "public var \(name.declared): \(swiftType) = \(swiftDefault)" }

    /// The parameter of the initializer with its default.
    var parameter: String { "\(name): \(swiftType) = \(swiftDefault)" }

    /// An expression that is true if the value is not the default.
    var isSet: String {
        let name = name.used
        if isErrorCode { return "\(name) != .none" }
        if defaultValue == .null { return "\(name) != nil" }
        switch type {
        case .scalar(.bool): return defaultValue == .yes ? "!\(name)" : name
        case .scalar(.uuid): return "!\(name).isZero"
        case .scalar:
            if case .number(let number) = defaultValue { return "\(name) != \(number)" }
            return "\(name) != 0"
        case .string, .bytes, .array: return isNullable ? "\(name)?.isEmpty != true" : "!\(name).isEmpty"
        case .structure: return isNullable ? "\(name)?.isDefault != true" : "!\(name).isDefault"
        }
    }

    /// The expression that reads the field from `source`.
    func reading(from source: String, in layout: StructureLayout) -> String {
        if isErrorCode { return "ErrorCode(rawValue: try \(source).int16())" }
        let compact = "compact: \(isClassic ? "false" : layout.compact)"
        let name: String
        switch type {
        case .scalar(let scalar): return "try \(source).\(scalar.rawValue)()"
        case .structure(let name):
            if !isNullable { return "try \(name)(from: &\(source), version: version)" }
            return "try \(source).nullableStructure(version: version)"
        case .string: name = "string"
        case .bytes: name = "bytes"
        case .array: name = "array"
        }
        let version = type.isArrayOfStructures ? ", version: version" : ""
        if !isNullable { return "try \(source).\(name)(\(compact)\(version))" }
        let nullable = "nullable" + name.prefix(1).uppercased() + name.dropFirst()
        return "try \(source).\(nullable)(\(compact)\(version)\(nullability(in: layout)))"
    }

    /// The statement that writes the field.
    func writing(in layout: StructureLayout) -> String {
        if isErrorCode { return "writer.write(\(name.used).rawValue)" }
        let compact = "compact: \(isClassic ? "false" : layout.compact)"
        switch type {
        case .scalar: return "writer.write(\(name.used))"
        case .structure:
            if isNullable { return "try writer.writeNullable(\(name.used), version: version)" }
            return "try \(name.used).encode(into: &writer, version: version)"
        case .string, .bytes:
            return "try writer.write(\(name.used), \(compact)\(nullability(in: layout)))"
        case .array:
            let version = type.isArrayOfStructures ? ", version: version" : ""
            return "try writer.writeArray(\(name.used), \(compact)\(version)\(nullability(in: layout)))"
        }
    }

    /// Whether the field holds one of Kafka's error codes, and therefore has the type `ErrorCode`.
    var isErrorCode: Bool { type == .scalar(.int16) && (name == "errorCode" || name.hasSuffix("ErrorCode")) }

    /// Whether the field is the main error code of a response or of a part of it. Only those count in the metrics.
    var isMainErrorCode: Bool { isErrorCode && (name == "errorCode" || name == "partitionErrorCode") }

    /// The statement that calls `body` with the errors in the field.
    var visitingErrors: String {
        if isMainErrorCode { return "body(\(name.used))" }
        guard case .array = type else {
            return "\(name.used)\(isNullable ? "?" : "").forEachError(in: version, body)"
        }
        return "for row in \(name.used)\(isNullable ? " ?? []" : "") { row.forEachError(in: version, body) }"
    }

    /// The argument with the condition for null; empty if null is always allowed or never.
    private func nullability(in layout: StructureLayout) -> String {
        guard isNullable, !nullable.covers(versions.intersection(layout.versions)) else { return "" }
        return layout.condition(nullable).map { ", nullAllowed: \($0)" } ?? ""
    }
}
