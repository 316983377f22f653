import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletKafkaProtocol
import MartletPartitions
import MartletRecords
import MartletSchemaCore
import MartletSchemaRegistry

/// An immutable snapshot of a shard's schemas. Any thread may validate batches against it.
final class SchemaSnapshot: ValidationSnapshot {
    /// A version keeps its identity while it is here.
    struct Parsed: Sendable {
        let version: SchemaVersion
        /// nil while the version is being parsed.
        var outcome: Result<any ParsedSchema, SchemaError>?
    }

    /// The schemas that the shard must load before it can validate a batch.
    final class Needs: ValidationNeeds {
        let newerImage: Bool
        let unparsed: [SchemaVersion]
        /// The image that has the unparsed versions.
        let image: RegistryImage

        init(newerImage: Bool, unparsed: [SchemaVersion], image: RegistryImage) {
            self.newerImage = newerImage
            self.unparsed = unparsed
            self.image = image
        }
    }

    /// The records that a shard validates, in bytes after decompression, and the steps that it spends on one payload.
    private static let cheapBytes = 1 << 20
    private static let cheapSteps = 1_000_000

    let image: RegistryImage
    /// Whether `image` has every schema that was registered before the request arrived.
    let isCurrent: Bool
    let parsed: [ObjectIdentifier: Parsed]

    init(image: RegistryImage, isCurrent: Bool, parsed: [ObjectIdentifier: Parsed]) {
        self.image = image
        self.isCurrent = isCurrent
        self.parsed = parsed
    }

    func validate(
        _ field: UnsafeRawBufferPointer, by rules: ValidationRules, onlyIfCheap: Bool, scratch: CodecScratch,
        while mayGoOn: () -> Bool
    ) -> BatchCheck.Outcome? {
        var batches = RecordBatches(field)
        guard let batch = try? batches.next(), let compression = batch.header.attributes.compression,
            batch.bytes.count <= rules.maximumBatchBytes
        else { return .passed(nil) }
        let limit = min(rules.maximumDecompressedBytes, onlyIfCheap ? SchemaSnapshot.cheapBytes : .max)
        if onlyIfCheap, field.count > SchemaSnapshot.cheapBytes || !BatchPreparer.isCheapToRead(field) { return nil }
        var validator = BatchValidator(
            topic: rules.topic, image: image, stepsPerPayload: onlyIfCheap ? SchemaSnapshot.cheapSteps : .max
        ) { [parsed] version in parsed[ObjectIdentifier(version)]?.outcome }
        do {
            defer { scratch.trim() }
            let records = try scratch.decompress(batch.storedRecords, compression, limit: limit)
            try validator.check(
                RecordIterator(records, count: batch.header.recordCount), by: rules.validation, while: mayGoOn)
        } catch {
            if error as? CodecError == .tooLarge, limit < rules.maximumDecompressedBytes { return nil }
            return refuse(batch, "The records cannot be read: \(error)", [], reason: "the records cannot be read")
        }
        let isStale = validator.dependsOnNewerImage && !isCurrent
        guard !isStale, validator.unparsed.isEmpty else {
            return .undecided(Needs(newerImage: isStale, unparsed: Array(validator.unparsed.values), image: image))
        }
        guard !validator.wasStopped else { return nil }
        guard let first = validator.errors.first else { return .passed(nil) }
        return refuse(
            batch, "Record \(first.batchIndex) of the batch fails validation. \(first.message)", validator.errors,
            reason: validator.firstReason)
    }

    private func refuse(
        _ batch: RecordBatchView, _ message: String, _ errors: [BatchRejection.RecordError], reason: String?
    )
        -> BatchCheck.Outcome
    {
        guard batch.isChecksumValid else {
            let details = ProduceErrorDetails(message: "The checksum of the batch is wrong.", reason: nil)
            return .refused(.corruptMessage, details)
        }
        return .refused(
            .invalidRecord,
            ProduceErrorDetails(
                message: message, recordErrors: errors.map { .init(batchIndex: $0.batchIndex, message: $0.message) },
                reason: reason))
    }
}
