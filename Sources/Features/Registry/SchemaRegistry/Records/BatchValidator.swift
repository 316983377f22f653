public import MartletBytes
import MartletCollections
public import MartletConfiguration
public import MartletRecords
import MartletRegistryProtocol
public import MartletSchemaCore

/// Checks that the records of one batch have schemas that are registered for their topic.
public struct BatchValidator {
    /// Returns a version as the parser made it; nil if that has not happened yet.
    public typealias Parsed = (SchemaVersion) -> Result<any ParsedSchema, SchemaError>?

    /// What is known of the schema that the last record named. The records of a batch mostly name the same.
    private struct Known {
        let identifier: SchemaIdentifier
        let type: SchemaType
        /// A version for each id of the schema.
        let versions: [SchemaVersion]
        var parsed: (any ParsedSchema)?
        /// The message for which the subject was found to have the schema.
        var registeredMessage: [Int]?
    }

    /// The first `BatchRejection.maximumRecordErrors` bad records. Those behind them are not looked at.
    public private(set) var errors: [BatchRejection.RecordError] = []
    /// Why the first bad record is refused, for operators. Unlike `errors`, it quotes nothing of the payload.
    public private(set) var firstReason: String?
    /// Whether a newer image might have fewer errors.
    public private(set) var dependsOnNewerImage = false
    /// The schemas that have to be parsed first, by their GUIDs. Unless this is empty, records were left unchecked.
    public private(set) var unparsed: [UUID: SchemaVersion] = [:]
    /// Whether the check ended early, because of `stepsPerPayload` or `mayGoOn`.
    public private(set) var wasStopped = false
    private let stepsPerPayload: Int
    private let topic: String
    private let image: RegistryImage
    private let parsed: Parsed

    /// - Parameter stepsPerPayload: the check stops at a payload that takes more; see `ParsedSchema.validate`.
    public init(topic: String, image: RegistryImage, stepsPerPayload: Int, parsed: @escaping Parsed) {
        self.stepsPerPayload = stepsPerPayload
        self.topic = topic
        self.image = image
        self.parsed = parsed
    }

    /// - Parameter mayGoOn: is asked before each record if payloads are looked at, else before every 64th. It stops the
    ///   check by returning false.
    /// - Throws: if the bytes are not whole records.
    public mutating func check(_ records: RecordIterator, by rules: SchemaValidation, while mayGoOn: () -> Bool)
        throws(DecodeError)
    {
        var records = records
        var index = Int32(0)
        var known: (key: Known?, value: Known?)
        while errors.count < BatchRejection.maximumRecordErrors, let record = try records.next() {
            if rules.key.level == .full || rules.value.level == .full || index % 64 == 63, !mayGoOn() {
                wasStopped = true
            }
            if wasStopped { return }
            var part = RecordPart.key
            do throws(PayloadError) {
                if rules.key.level != .off, let key = record.key {
                    try check(try FramedPayload(key, part, headers: record.headers), part, rules.key, &known.key)
                }
                part = .value
                if rules.value.level != .off, let value = record.value {
                    try check(try FramedPayload(value, part, headers: record.headers), part, rules.value, &known.value)
                }
            } catch {
                keepIfFirst(reason: error.description, part: part)
                errors.append(
                    .init(batchIndex: index, message: "The \(part) is refused: \(error.description.prefix(500))"))
            }
            index += 1
        }
    }

    private mutating func check(
        _ framed: FramedPayload, _ part: RecordPart, _ rule: SchemaValidation.Rule, _ known: inout Known?
    ) throws(PayloadError) {
        // Confluent's deserializer for Python takes the first header, and that for Java the last.
        guard !framed.hasConflictingHeaders else {
            throw PayloadError(
                "the record has several headers \(part.header) that differ, so readers would disagree on its schema")
        }
        if known?.identifier != framed.identifier { known = try find(framed.identifier, part, rule) }
        guard let type = known?.type else { return }
        let (payload, indexes) = try framed.contents(as: type)
        if rule.strategy != .topicName, known?.registeredMessage != indexes, let found = known {
            _ = try registered(found.identifier, found.versions, for: try subject(of: found, indexes, rule.strategy))
            known?.registeredMessage = indexes
        }
        guard rule.level == .full, let schema = known?.parsed else { return }
        do {
            if try !schema.validate(payload, messageIndexes: indexes, within: stepsPerPayload) { wasStopped = true }
        } catch {
            // The schema's error may quote the payload, so only the producer gets it.
            let reason = "it does not fit the schema with the \(framed.identifier)"
            keepIfFirst(reason: reason, part: part)
            throw PayloadError("\(reason): \(error)")
        }
    }

    private mutating func keepIfFirst(reason: String, part: RecordPart) {
        if firstReason == nil { firstReason = "schema validation refused a \(part): \(reason)" }
    }

    /// nil if the schema has to be parsed first.
    private mutating func find(
        _ identifier: SchemaIdentifier, _ part: RecordPart, _ rule: SchemaValidation.Rule
    ) throws(PayloadError) -> Known? {
        let ids: [SchemaID] =
            switch identifier {
            case .id(let number): [SchemaID(context: SubjectName.defaultContext, number: number)]
            case .guid(let guid): (image.idsByGUID[guid] ?? []).filter { $0.context == SubjectName.defaultContext }
            }
        let versions = ids.compactMap { image[$0] }
        guard var version = versions.first else {
            dependsOnNewerImage = true
            throw PayloadError("no schema has the \(identifier)")
        }
        if rule.strategy == .topicName {
            version = try registered(identifier, versions, for: part.subject(ofTopic: topic))
        }
        var known = Known(identifier: identifier, type: version.content.type, versions: versions)
        guard rule.level == .full || rule.strategy != .topicName else { return known }
        switch parsed(version) {
        case .success(let schema): known.parsed = schema
        case .failure(let error): throw PayloadError("the schema with the \(identifier) is invalid: \(error)")
        case nil:
            unparsed[version.guid] = version
            return nil
        }
        return known
    }

    /// The subject by a strategy that uses the name of the record.
    private func subject(
        of known: Known, _ indexes: [Int], _ strategy: SubjectNameStrategy
    ) throws(PayloadError) -> String {
        guard let name = known.parsed?.recordName(messageIndexes: indexes) else {
            throw PayloadError("the schema with the \(known.identifier) has no name, which \(strategy.rawValue) needs")
        }
        return strategy == .recordName ? name : "\(topic)-\(name)"
    }

    /// The first of these versions whose id the subject has.
    private mutating func registered(
        _ identifier: SchemaIdentifier, _ versions: [SchemaVersion], for name: String
    ) throws(PayloadError) -> SchemaVersion {
        let subject = image.resolvingAlias(SubjectName(name))
        for version in versions where !image.versions(of: subject, with: version.id).allSatisfy(\.isDeleted) {
            return version
        }
        dependsOnNewerImage = true
        throw PayloadError("the schema with the \(identifier) is not registered for the subject '\(subject)'")
    }
}
