import MartletSchemaCore

/// The positions of the items or members that keywords have evaluated; nil if no `unevaluated…` will ask.
typealias Evaluated = BitSet?

/// Validates one payload. A function returns false for a value that does not fit, and throws when a limit is reached.
struct Validator {
    /// The budget and the prices, in steps. A step is about the work of reading one byte.
    enum Steps {
        static let perPayload = 100_000
        static let perPayloadByte = 1024
        /// Less than a second. A payload of megabytes may have come in a few compressed bytes.
        static let maximum = 100_000_000
        /// For applying a subschema, or for looking at an item or a member.
        static let visit = 16
        /// For each byte that is hashed, sorted or used in arithmetic.
        static let slowByte = 8
        /// For each byte of the payload, before validation begins.
        static let parsedByte = 4
    }

    /// `perhaps` means that the value fits unless a pattern that RE2 cannot run says otherwise.
    enum Verdict {
        case no, perhaps, yes
    }

    /// Of subschemas that are applied within each other.
    private static let maximumDepth = 800

    let instance: Instance
    private let graph: SchemaGraph
    private(set) var remainingSteps: Int
    private var depth = 0
    /// The entered resources that have dynamic anchors, the outermost first.
    private var dynamicScopes: [Int] = []
    private var failure = Failure(value: Instance.root, mismatch: .negated)
    /// Whether a pattern that RE2 cannot run was taken in the value's favour.
    var isInDoubt = false
    /// The result of `computeFingerprint`, kept here to reuse its memory.
    private(set) var fingerprint: [UInt8] = []
    private var fingerprintedValue: ValueIndex?

    init(graph: SchemaGraph, instance: Instance) {
        self.graph = graph
        self.instance = instance
        remainingSteps = min(Steps.perPayload + Steps.perPayloadByte * instance.byteCount, Steps.maximum)
    }

    mutating func run() throws(PayloadError) {
        if try check(Instance.root, against: SchemaGraph.root) { return }
        let note = failure.isInAlternative ? " (no alternative fits; this is the closest)" : ""
        throw PayloadError("\(instance.path(to: failure.value)): \(failure.mismatch)\(note)")
    }

    /// Returns false if a verdict takes more than `steps`, and the payload's own budget has more.
    mutating func run(within steps: Int) throws(PayloadError) -> Bool {
        let isLimitLower = steps < remainingSteps
        remainingSteps = min(remainingSteps, steps)
        do {
            try run()
        } catch {
            guard isLimitLower, remainingSteps < 0 else { throw error }
            return false
        }
        return true
    }

    mutating func check(_ value: ValueIndex, against node: NodeIndex) throws(PayloadError) -> Bool {
        var evaluated: Evaluated = nil
        return try check(value, against: node, &evaluated)
    }

    /// Adds to `evaluated` only if the value fits.
    mutating func check(_ value: ValueIndex, against index: NodeIndex, _ evaluated: inout Evaluated)
        throws(PayloadError) -> Bool
    {
        try spend(Steps.visit)
        if let types = graph.nodes[index].types, try !check(value, types) { return false }
        if graph.nodes[index].constraints.isEmpty { return true }
        guard depth < Validator.maximumDepth else {
            throw PayloadError("validation applies more than \(Validator.maximumDepth) subschemas within each other")
        }
        let node = graph.nodes[index]
        let enteredScope = node.dynamicScope == dynamicScopes.last ? nil : node.dynamicScope
        if let enteredScope { dynamicScopes.append(enteredScope) }
        depth += 1
        defer {
            depth -= 1
            if enteredScope != nil { dynamicScopes.removeLast() }
        }
        var own: Evaluated = evaluated != nil || node.hasUnevaluatedKeyword ? BitSet() : nil
        for constraint in node.constraints {
            guard try check(value, constraint, &own) else { return false }
        }
        if let own {
            try spend(own.allocatedWords)
            evaluated?.formUnion(own)
        }
        return true
    }

    /// For keywords that may refuse a value because it fits a subschema, which they must not do in doubt.
    mutating func verdict(_ value: ValueIndex, against node: NodeIndex, _ evaluated: inout Evaluated)
        throws(PayloadError) -> Verdict
    {
        let wasInDoubt = exchange(&isInDoubt, with: false)
        let fits = try check(value, against: node, &evaluated)
        let verdict: Verdict = fits ? (isInDoubt ? .perhaps : .yes) : .no
        isInDoubt = wasInDoubt || verdict == .perhaps
        return verdict
    }

    mutating func spend(_ steps: Int) throws(PayloadError) {
        remainingSteps -= steps
        guard remainingSteps >= 0 else {
            throw PayloadError("validation takes too many steps for a payload of this size; simplify the schema")
        }
    }

    /// Notes the reason and returns false.
    mutating func fail(_ value: ValueIndex, _ mismatch: Mismatch) -> Bool {
        failure = Failure(value: value, mismatch: mismatch)
        return false
    }

    mutating func computeFingerprint(of value: ValueIndex) throws(PayloadError) {
        if fingerprintedValue != value {
            fingerprint.removeAll(keepingCapacity: true)
            instance.appendFingerprint(of: value, to: &fingerprint)
            fingerprintedValue = value
            try spend(Steps.slowByte * (fingerprint.count + instance.textLength(of: value)))
        }
        try spend(fingerprint.count)
    }

    private mutating func check(_ value: ValueIndex, _ types: Types) throws(PayloadError) -> Bool {
        let type = instance.type(of: value)
        if types.contains(type) || type == .integer && types.contains(.number) { return true }
        if type == .number, types.contains(.integer), try number(value).isInteger { return true }
        return fail(value, .type(expected: types, found: type))
    }

    private mutating func check(_ value: ValueIndex, _ constraint: Constraint, _ evaluated: inout Evaluated)
        throws(PayloadError) -> Bool
    {
        let type = instance.type(of: value)
        switch constraint {
        case .reference(let target): return try check(value, against: target, &evaluated)
        case .dynamicReference(let anchor, let fallback):
            return try check(value, against: outermostNode(withAnchor: anchor) ?? fallback, &evaluated)
        case .negation(let negated):
            var ignored: Evaluated = nil
            return try verdict(value, against: negated, &ignored) == .yes ? fail(value, .negated) : true
        case .enumeration(let table):
            try computeFingerprint(of: value)
            return fingerprint.withUnsafeBufferPointer(table.index) != nil || fail(value, .enumeration(table.values))
        case .combination(.allOf, _, let distinct):
            for branch in distinct where try !check(value, against: branch, &evaluated) { return false }
            return true
        case .combination(let combinator, let branches, _): return try check(value, combinator, branches, &evaluated)
        case .conditional(let condition, let then, let otherwise):
            let verdict = try verdict(value, against: condition, &evaluated)
            let fitsThen = verdict == .no ? false : try check(value, ifPresent: then, &evaluated)
            let fitsElse = verdict == .yes ? false : try check(value, ifPresent: otherwise, &evaluated)
            return fitsThen || fitsElse
        case .number(let keywords):
            return type == .integer || type == .number ? try check(number: value, keywords) : true
        case .string(let keywords): return type == .string ? try check(string: value, keywords) : true
        case .array(let keywords): return type == .array ? try check(array: value, keywords, &evaluated) : true
        case .object(let keywords): return type == .object ? try check(object: value, keywords, &evaluated) : true
        }
    }

    private mutating func check(_ value: ValueIndex, ifPresent node: NodeIndex?, _ evaluated: inout Evaluated)
        throws(PayloadError) -> Bool
    {
        if let node { try check(value, against: node, &evaluated) } else { true }
    }

    private mutating func check(
        _ value: ValueIndex, _ combinator: Combinator, _ alternatives: [NodeIndex], _ evaluated: inout Evaluated
    ) throws(PayloadError) -> Bool {
        var closest = Failure(value: value, mismatch: .noAlternative(combinator))
        var best = Verdict.no
        for alternative in alternatives {
            switch try verdict(value, against: alternative, &evaluated) {
            case .yes where combinator == .anyOf && evaluated == nil: return true
            case .yes where combinator == .oneOf && best == .yes: return fail(value, .severalAlternatives)
            case .yes: best = .yes
            case .perhaps: if best == .no { best = .perhaps }
            case .no:
                if failure.progress(in: instance) > closest.progress(in: instance) {
                    closest = failure
                    closest.isInAlternative = true
                }
            }
        }
        if best == .no { failure = closest }
        return best != .no
    }

    private mutating func outermostNode(withAnchor anchor: Int) throws(PayloadError) -> NodeIndex? {
        for scope in dynamicScopes {
            try spend(Steps.visit)
            if let node = graph.dynamicAnchors[scope][anchor] { return node }
        }
        return nil
    }
}
