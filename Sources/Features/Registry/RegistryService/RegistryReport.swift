import MartletMetrics
import MartletSchemaRegistry

/// One shard's schema metrics.
struct RegistryReport: Sendable {
    /// Only shard 0 sets these, once the registry is used.
    var image: RegistryImage?
    var isBehind = false
    var refusedBatches = 0
}

extension [RegistryReport] {
    func write(to writer: inout ExpositionWriter) {
        let image = compactMap(\.image).first ?? RegistryImage()
        writer.begin("martlet_registry_schemas", .gauge, "Schema ids that the registry of this broker knows.")
        writer.sample(image.schemaCount)
        writer.begin("martlet_registry_subjects", .gauge, "Subjects of the registry, soft-deleted ones too.")
        writer.sample(image.subjectCount)
        writer.begin("martlet_registry_skipped_records", .gauge, "Records of _schemas that are damaged.")
        writer.sample(image.skippedRecords)
        writer.begin("martlet_registry_behind", .gauge, "1 while this broker cannot read _schemas up to its end.")
        writer.sample(count(where: \.isBehind))
        writer.begin("martlet_schema_validation_refused_batches_total", .counter, "Batches that validation refused.")
        writer.sample(map(\.refusedBatches).reduce(0, +))
    }
}
