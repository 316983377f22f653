import MartletSchemaCore
import MartletTextFormats

/// Searches for a value of a schema. It guesses candidates from the keywords, and takes the first that validates.
///
/// The search is incomplete: it does not solve patterns or negations. An array or an object has no value within itself,
/// so a recursive schema ends at its first repetition.
struct Sampler {
    /// The best candidate that a search has found.
    private struct Found {
        let value: JSON
        let isValid: Bool
    }

    /// The state of the search for one value.
    private struct Search {
        let subschemas: [NodeIndex]
        /// How many valid candidates are still to be passed over, so that the items of an array differ.
        var skips: Int
        var best: Found?
    }

    private let graph: SchemaGraph
    private let extent: SampleExtent
    private var budget = SampleBudget()
    /// The `Conjunction.containerNodes` of the arrays and objects around the value that is being made.
    private var path: [Set<NodeIndex>] = []

    init(_ graph: SchemaGraph, extent: SampleExtent) {
        self.graph = graph
        self.extent = extent
    }

    /// Returns a valid value, or else the first candidate; nil if there was none within the limits.
    mutating func sample() -> JSON? {
        let found = find(fitting: [SchemaGraph.root], variant: 0)
        return budget.isExhausted ? nil : found?.value
    }

    // MARK: The search

    /// Tries the alternatives of the subschemas' combinations depth first.
    ///
    /// - Parameter variant: different numbers give different values, as far as the subschemas allow.
    private mutating func find(fitting subschemas: [NodeIndex], variant: Int) -> Found? {
        var search = Search(subschemas: subschemas, skips: variant)
        var untried = [(base: Conjunction(), addition: subschemas)]
        while let next = untried.popLast(), budget.spend(next.base.nodes.count) {
            var conjunction = next.base
            conjunction.add(next.addition, of: graph, budget: &budget)
            if let alternatives = conjunction.openChoices.popLast() {
                untried += alternatives.reversed().map { (base: conjunction, addition: $0) }
            } else if tryCandidates(of: conjunction, variant: variant, in: &search) {
                break
            }
        }
        return search.best
    }

    /// Returns whether the search has ended.
    private mutating func tryCandidates(of conjunction: Conjunction, variant: Int, in search: inout Search) -> Bool {
        if offer(conjunction.hints.flatMap(\.values), to: &search) { return true }
        for type in conjunction.typesByPreference {
            let candidates = candidates(of: type, for: conjunction, variant: variant)
            // An array or an object has passed the variant on to its parts.
            if type == .array || type == .object { search.skips = 0 }
            if offer(candidates, to: &search) { return true }
        }
        return offer(conjunction.hints.compactMap(\.defaultValue), to: &search)
    }

    /// Returns whether the search has ended.
    private mutating func offer(_ candidates: [JSON], to search: inout Search) -> Bool {
        for candidate in candidates {
            guard !budget.isExhausted else { return true }
            guard validate(candidate, against: search.subschemas) else {
                search.best = search.best ?? Found(value: candidate, isValid: false)
                continue
            }
            search.best = Found(value: candidate, isValid: true)
            if search.skips == 0 { return true }
            search.skips -= 1
        }
        return false
    }

    private mutating func validate(_ candidate: JSON, against subschemas: [NodeIndex]) -> Bool {
        let text = candidate.serialized
        guard budget.spend(Validator.Steps.parsedByte * text.count), text.count <= SchemaSample.maximumBytes,
            let instance = try? Instance(text)
        else { return false }
        var validator = Validator(graph: graph, instance: instance)
        let stepsAtStart = validator.remainingSteps
        defer { budget.spend(stepsAtStart - validator.remainingSteps) }
        return subschemas.allSatisfy { (try? validator.check(Instance.root, against: $0)) == true }
    }

    private mutating func candidates(of type: Types, for conjunction: Conjunction, variant: Int) -> [JSON] {
        switch type {
        case .string: return conjunction.stringCandidates(spare: variant, budget: &budget)
        case .integer: return conjunction.numberCandidates(spare: variant)
        case .boolean: return [.bool(true), .bool(false)]
        case .null: return [.null]
        default:
            guard path.count < SchemaSample.maximumDepth else { return [] }
            guard conjunction.containerNodes.isEmpty || !path.contains(conjunction.containerNodes) else { return [] }
            path.append(conjunction.containerNodes)
            defer { path.removeLast() }
            return type == .array
                ? arrays(for: conjunction, variant: variant) : objects(for: conjunction, variant: variant)
        }
    }

    // MARK: Arrays

    /// Returns an array with optional items, and one without.
    private mutating func arrays(for conjunction: Conjunction, variant: Int) -> [JSON] {
        let keywords = conjunction.arrays
        let limits = keywords.map(\.count)
        let requiredCount = max(limits.minimum, keywords.map(\.containedPositions.upperBound).max() ?? 0)
        let describedCount = keywords.map { max($0.prefix.count, $0.additional == nil ? 0 : 1) }.max() ?? 0
        let count = min(max(requiredCount, extent == .full ? describedCount : 0), limits.maximum)
        let isUnique = keywords.contains(where: \.isUnique)

        var items: [JSON] = []
        for position in 0..<count {
            guard budget.spend(keywords.count) else { return [] }
            let subschemas = keywords.flatMap { $0.subschemas(at: position) }
            let found = find(fitting: subschemas, variant: isUnique ? variant + position : variant)
            if position >= requiredCount, found?.isValid != true { break }
            items.append(found?.value ?? .null)
        }
        return [.array(items), .array(Array(items.prefix(limits.minimum)))]
    }

    // MARK: Objects

    /// Returns an object with optional properties, and one without.
    private mutating func objects(for conjunction: Conjunction, variant: Int) -> [JSON] {
        let keywords = conjunction.objects
        let limits = keywords.map(\.count)
        guard budget.spend(keywords.reduce(0) { $0 + $1.properties.size }), budget.spend(limits.minimum),
            limits.minimum <= SchemaSample.maximumBytes
        else { return [] }
        let requiredNames = keywords.flatMap(\.requiredNames)
        let required = Set(requiredNames)
        let declared = conjunction.hints.flatMap(\.propertyNames)
        budget.spend(declared.count)
        let isMap = declared.isEmpty && keywords.contains { $0.additional != nil }
        let inventedCount = max(limits.minimum - Set(declared).union(required).count, isMap ? 1 : 0)
        let invented = (0..<inventedCount).map { $0 == 0 ? SampleValue.mapKey : "\(SampleValue.mapKey)\($0 + 1)" }

        var full: [JSON.Member] = []
        var minimal: [JSON.Member] = []
        var missingCount = limits.minimum - required.count
        var seen: Set<String> = []
        for name in declared + requiredNames + invented {
            let isRequired = required.contains(name)
            guard isRequired || missingCount > 0 || extent == .full, !seen.contains(name) else { continue }
            seen.insert(name)
            let subschemas = keywords.flatMap { $0.subschemas(ofProperty: name, budget: &budget) }
            guard !budget.isExhausted else { return [] }
            let found = find(fitting: subschemas, variant: variant)
            guard isRequired || found?.isValid == true else { continue }
            let member = JSON.Member(name, found?.value ?? .null)
            full.append(member)
            if isRequired || missingCount > 0 { minimal.append(member) }
            if !isRequired { missingCount -= 1 }
        }
        return [.object(full), .object(minimal)]
    }
}

extension ArrayKeywords {
    /// The positions that a sample fills to satisfy `contains`: the first ones after the tuple.
    fileprivate var containedPositions: Range<Int> {
        let count = contains == nil ? 0 : min(containsCount.minimum ?? 1, SchemaSample.maximumBytes)
        return count == 0 ? 0..<0 : prefix.count..<prefix.count + count
    }

    fileprivate func subschemas(at position: Int) -> [NodeIndex] {
        let own = position < prefix.count ? prefix[position] : additional
        let contained = containedPositions.contains(position) ? self.contains : nil
        return [own, contained].compactMap(\.self)
    }
}

extension ObjectKeywords {
    /// The names of `required`, and those that these demand by `dependentRequired`.
    fileprivate var requiredNames: [String] {
        let dependents = dependentRequired.filter { properties.values[$0.property].isRequired }.flatMap(\.required)
        return (required + dependents).map { String(decoding: properties.key(at: $0), as: UTF8.self) }
    }

    fileprivate func subschemas(ofProperty name: String, budget: inout SampleBudget) -> [NodeIndex] {
        let bytes = Array(name.utf8)
        budget.spend(bytes.count)
        var subschemas = [properties[bytes[...]]?.schema].compactMap(\.self)
        for (pattern, schema) in patterns {
            guard budget.spend(pattern.stepsPerByte * bytes.count) else { break }
            if bytes.withUnsafeBufferPointer({ pattern.occurs(in: $0) }) == true { subschemas.append(schema) }
        }
        return subschemas.isEmpty ? [additional].compactMap(\.self) : subschemas
    }
}
