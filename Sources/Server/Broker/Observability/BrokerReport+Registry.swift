import MartletMetrics
import SchemaRegistry

extension BrokerReport {
    func writeRegistry(to writer: inout ExpositionWriter) {
        let reports = shards.map(\.registry)
        let image = reports.compactMap(\.image).first ?? RegistryImage()
        writer.begin("martlet_registry_schemas", .gauge, "Schema ids that the registry of this broker knows.")
        writer.sample(image.schemaCount)
        writer.begin("martlet_registry_subjects", .gauge, "Subjects of the registry, soft-deleted ones too.")
        writer.sample(image.subjectCount)
        writer.begin("martlet_registry_skipped_records", .gauge, "Records of _schemas that are damaged.")
        writer.sample(image.skippedRecords)
        writer.begin("martlet_registry_behind", .gauge, "1 while this broker cannot read _schemas up to its end.")
        writer.sample(reports.count(where: \.isBehind))
        writer.begin("martlet_schema_validation_refused_batches_total", .counter, "Batches that validation refused.")
        writer.sample(reports.map(\.refusedBatches).reduce(0, +))
    }
}
