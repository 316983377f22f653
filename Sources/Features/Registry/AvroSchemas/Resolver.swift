import MartletSchemaCore

/// Applies the specification's "Schema Resolution" to two schemas. Each pair of types is compared once.
struct Resolver {
    private struct TooComplex: Error {}

    private struct Pair: Hashable {
        let reader: TypeID
        let writer: TypeID
    }

    /// The named branches of a reader's union, by the names of the writer's types that they match.
    private struct NamedBranches {
        var bySimpleName: [ExactString: [TypeID]] = [:]
        var byAlias: [FullName: [TypeID]] = [:]
    }

    private let reader: TypeGraph
    private let writer: TypeGraph
    private var results: [Pair: [Mismatch]] = [:]
    private var namedBranches: [TypeID: NamedBranches] = [:]
    private var budget = Budget()
    private var depth = 0
    /// The reader's fields that lead to the types that are being compared, with the outermost first.
    private var enclosingFields: [ExactString] = []
    /// Nil unless `changesOfUnits()` collects them.
    private var unitChanges: [String]?

    init(reader: TypeGraph, writer: TypeGraph) {
        self.reader = reader
        self.writer = writer
    }

    mutating func incompatibilities() -> [Incompatibility] {
        let mismatches = try? compare(reader.root, writer.root)
        return (mismatches ?? [Mismatch(.tooComplex, reader.root, writer.root)]).map {
            $0.explained(reader: reader, writer: writer)
        }
    }

    /// Describes the places where the reader takes the writer's numbers in another unit. Resolution ignores logical types.
    mutating func changesOfUnits() -> [String] {
        unitChanges = []
        _ = try? compare(reader.root, writer.root)
        return unitChanges ?? []
    }

    private mutating func noteChangeOfUnit(from written: TypeID, to read: TypeID) {
        guard let count = unitChanges?.count, count < Limits.incompatibilities else { return }
        var new = reader[read].unit
        // A scale above the precision makes the logical type invalid, and readers then ignore it.
        if case .decimal = writer[written].logicalType, new == nil, reader[read].kind == writer[written].kind {
            new = "bytes that are no valid decimal"
        }
        guard let old = writer[written].unit, let new, old != new else { return }
        let path = reader.path(enclosingFields.reversed().map { ".\($0)" })
        unitChanges?.append(
            "at \(path.prefix(Limits.nameLength)), \(old) becomes \(new); Avro does not convert the stored numbers, "
                + "so a reader with one version can get wrong values from records of the other")
    }

    private mutating func compare(_ read: TypeID, _ written: TypeID) throws(TooComplex) -> [Mismatch] {
        try require(depth < Limits.comparisonDepth && budget.spend())
        noteChangeOfUnit(from: written, to: read)
        if Self.isReadable(writer[written].kind, as: reader[read].kind) { return [] }
        let pair = Pair(reader: read, writer: written)
        if let result = results[pair] { return result }
        // Remembering a pair costs memory, so it counts as several steps.
        try require(budget.spend(8))
        // A recursive type meets this pair again, and adds nothing there to what is found here.
        results[pair] = []
        depth += 1
        let result = try compareShapes(read, written)
        depth -= 1
        if !result.isEmpty { results[pair] = result }
        return result
    }

    /// Whether two kinds are the same primitive, or the first is promoted to the second.
    private static func isReadable(_ written: Kind, as read: Kind) -> Bool {
        switch (written, read) {
        case (.int, .long), (.int, .float), (.int, .double), (.long, .float), (.long, .double), (.float, .double): true
        case (.string, .bytes), (.bytes, .string): true
        default: written == read && read.isPrimitive
        }
    }

    private mutating func compareShapes(_ read: TypeID, _ written: TypeID) throws(TooComplex) -> [Mismatch] {
        var found: [Mismatch] = []
        switch (reader[read].shape, writer[written].shape) {
        case (_, .union(let union)):
            for branch in union.branches where found.count < Limits.incompatibilities {
                try add(compare(read, branch).map { $0.inWriterUnion(written) }, to: &found)
            }
        case (.union(let union), _): found = try compareBranches(of: union, read, written)
        case (.array(let read), .array(let written)): try add(compare(read, written), at: "[]", to: &found)
        case (.map(let read), .map(let written)): try add(compare(read, written), at: "{}", to: &found)
        case (.fixed(let readSize), .fixed(let writtenSize)):
            found = try compareNames(read, written)
            if readSize != writtenSize {
                found.append(Mismatch(.size(read: readSize, written: writtenSize), read, written))
            }
        case (.enumeration(let known), .enumeration(let used)):
            found = try compareNames(read, written)
            guard known.defaultSymbol == nil else { break }
            for symbol in used.symbols { try require(budget.spend(on: symbol)) }
            let missing = used.symbols.filter { known.positions[$0] == nil }
            if !missing.isEmpty { found.append(Mismatch(.symbols(missing), read, written)) }
        case (.record(let expected), .record(let actual)):
            found = try compareNames(read, written)
            for field in expected.fields where found.count < Limits.incompatibilities {
                let mismatches = try compare(field, with: actual, written)
                if !mismatches.isEmpty { try add(mismatches, at: ".\(field.name)", to: &found) }
            }
        default: found = [Mismatch(.type, read, written)]
        }
        return found
    }

    /// Namespaces do not count in names, but they do in aliases.
    private mutating func compareNames(_ read: TypeID, _ written: TypeID) throws(TooComplex) -> [Mismatch] {
        let name = writer[written].name
        if reader[read].name.simple == name.simple { return [] }
        for alias in reader[read].naming?.aliases ?? [] {
            try require(budget.spend(on: alias.namespace) && budget.spend(on: alias.simple))
            if alias == name { return [] }
        }
        return [Mismatch(.name, read, written)]
    }

    private mutating func compare(
        _ field: Field, with record: Record, _ written: TypeID
    ) throws(TooComplex) -> [Mismatch] {
        try require(budget.spend(on: field.name))
        var match = record[field.name]
        for alias in field.aliases {
            try require(budget.spend(on: alias))
            guard let aliased = record[alias] else { continue }
            if let match { return [Mismatch(.ambiguous(match.name, alias: alias), field.type, written)] }
            match = aliased
        }
        enclosingFields.append(field.name)
        defer { enclosingFields.removeLast() }
        if let match { return try compare(field.type, match.type) }
        return field.defaultValue == nil ? [Mismatch(.missingField(field.name), field.type, written)] : []
    }

    /// If a branch was meant for the writer's type and fails inside, the inner reason is the one that helps.
    private mutating func compareBranches(
        of union: Union, _ read: TypeID, _ written: TypeID
    ) throws(TooComplex) -> [Mismatch] {
        let type = writer[written]
        var inner: Mismatch?
        for branch in try candidates(in: union, read, for: type).joined() {
            guard let mismatch = try compare(branch, written).first else { return [] }
            guard reader[branch].kind == type.kind else { continue }
            if inner == nil || reader[branch].name == type.name { inner = mismatch }
        }
        var mismatch = inner ?? Mismatch(.missingBranch, read, written)
        mismatch.isInReaderUnion = true
        return [mismatch]
    }

    private mutating func candidates(in union: Union, _ id: TypeID, for type: AvroType) throws(TooComplex) -> [[TypeID]]
    {
        guard let name = type.naming?.name else {
            // A value is promoted only if the union lacks its own kind.
            if let same = union.firstOfEachKind.first(where: { reader[$0].kind == type.kind }) { return [[same]] }
            return [union.firstOfEachKind.filter { Self.isReadable(type.kind, as: reader[$0].kind) }]
        }
        let branches = if let known = namedBranches[id] { known } else { try index(union) }
        namedBranches[id] = branches
        return [branches.bySimpleName[name.simple] ?? [], branches.byAlias[name] ?? []]
    }

    private mutating func index(_ union: Union) throws(TooComplex) -> NamedBranches {
        var branches = NamedBranches()
        for branch in union.branches {
            guard let naming = reader[branch].naming else { continue }
            branches.bySimpleName[naming.name.simple, default: []].append(branch)
            for alias in naming.aliases {
                try require(budget.spend(8) && budget.spend(on: alias.namespace) && budget.spend(on: alias.simple))
                branches.byAlias[alias, default: []].append(branch)
            }
        }
        return branches
    }

    private mutating func add(
        _ mismatches: [Mismatch], at step: String? = nil, to found: inout [Mismatch]
    ) throws(TooComplex) {
        for var mismatch in mismatches.prefix(Limits.incompatibilities - found.count) {
            try require(budget.spend(8 + mismatch.steps.count))
            if let step { mismatch.steps.append(step) }
            found.append(mismatch)
        }
    }

    private func require(_ isWithinLimits: Bool) throws(TooComplex) {
        guard isWithinLimits else { throw TooComplex() }
    }
}
