public import MartletBytes
public import MartletSchemaCore

extension SchemaContent {
    /// All schemas that this one refers to, directly or not, each after those that it needs. Of several references with
    /// one name the first counts.
    ///
    /// - Parameter find: returns a version of a subject, or nil if there is none.
    /// - Throws: if a version is missing, or if the references form a circle, are more than 100 levels deep, or lead to
    ///   more than 1,000 schemas or 8 MiB.
    public func dependencies(
        in context: Name, find: (SubjectName, _ version: Int32) -> SchemaContent?
    ) throws(SchemaError) -> [SchemaDependency] {
        var found: [SchemaDependency] = []
        var names: Set<Name> = []
        var bytes = 0

        func visit(_ content: SchemaContent, in context: Name, path: [VersionKey]) throws(SchemaError) {
            for reference in content.references {
                let key = reference.target(from: context)
                guard !path.contains(key) else { throw SchemaError("the references of \(key) lead back to it") }
                guard names.insert(Name(reference.name)).inserted else { continue }
                guard let target = find(key.subject, key.version) else {
                    throw SchemaError("the reference '\(reference.name)' is to \(key), which does not exist")
                }
                guard target.type == type else {
                    throw SchemaError(
                        "the reference '\(reference.name)' is to \(key), which is \(target.type.rawValue)")
                }
                bytes += target.text.utf8.count
                guard path.count < 100, names.count <= 1_000, bytes <= 8 << 20 else {
                    throw SchemaError("its references exceed 100 levels, 1,000 schemas or 8 MiB")
                }
                try visit(target, in: key.subject.context, path: path + [key])
                found.append(SchemaDependency(name: reference.name, text: target.text))
            }
        }

        try visit(self, in: context, path: [])
        return found
    }
}
