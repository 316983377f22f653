import MartletSchemaCore

// The keywords that apply to one type of value.
extension Validator {
    mutating func number(_ value: ValueIndex) throws(PayloadError) -> Number {
        try spend(Steps.visit + Steps.slowByte * instance.count(of: value))
        return instance.number(value)
    }

    mutating func check(number value: ValueIndex, _ keywords: NumberKeywords) throws(PayloadError) -> Bool {
        let number = try number(value)
        for (bound, limit) in keywords.bounds where !bound.admits(number, limit: limit) {
            return fail(value, .bound(bound, limit))
        }
        guard let divisor = keywords.multipleOf else { return true }
        try spend(Steps.visit * divisor.value.digits.utf8.count)
        return divisor.divides(number) || fail(value, .multiple(divisor.value))
    }

    mutating func check(string value: ValueIndex, _ keywords: StringKeywords) throws(PayloadError) -> Bool {
        if !keywords.length.isUnlimited {
            try spend(instance.count(of: value))
            let length = instance.withText(of: value) { $0.count { !UTF8.isContinuation($0) } }
            guard check(value, count: length, keywords.length, unit: "characters") else { return false }
        }
        guard let pattern = keywords.pattern else { return true }
        return try search(pattern, in: value) == .no ? fail(value, .pattern(pattern.source)) : true
    }

    mutating func check(array: ValueIndex, _ keywords: ArrayKeywords, _ evaluated: inout Evaluated) throws(PayloadError)
        -> Bool
    {
        guard check(array, count: instance.count(of: array), keywords.count, unit: "items") else { return false }
        for (position, item) in instance.children(of: array).enumerated() {
            guard let node = position < keywords.prefix.count ? keywords.prefix[position] : keywords.additional else {
                break
            }
            guard try check(item, against: node) else { return false }
            evaluated?.insert(position)
        }
        guard try checkContains(array, keywords, &evaluated) else { return false }
        if keywords.isUnique, try !checkUniqueness(array) { return false }
        return try checkUnevaluated(array, against: keywords.unevaluated, &evaluated)
    }

    mutating func check(object: ValueIndex, _ keywords: ObjectKeywords, _ evaluated: inout Evaluated)
        throws(PayloadError) -> Bool
    {
        guard check(object, count: instance.count(of: object), keywords.count, unit: "properties") else { return false }
        try spend(keywords.properties.values.count / 64 + keywords.dependentSchemas.count)
        var present = BitSet()
        for (position, member) in instance.children(of: object).enumerated() {
            let name = instance.name(of: member)
            try spend(Steps.visit + instance.count(of: name))
            if let node = keywords.propertyNames, try !check(name, against: node) { return false }
            var isCovered = false
            if let property = instance.withText(of: name, { keywords.properties.index(of: $0) }) {
                present.insert(property)
                if let node = keywords.properties.values[property].schema {
                    guard try check(member, against: node) else { return false }
                    isCovered = true
                }
            }
            for (pattern, node) in keywords.patterns {
                let verdict = try search(pattern, in: name)
                if verdict == .yes, try !check(member, against: node) { return false }
                if verdict != .no { isCovered = true }
            }
            if !isCovered, let node = keywords.additional, try !check(member, against: node) { return false }
            if isCovered || keywords.additional != nil { evaluated?.insert(position) }
        }
        if let missing = try missingProperty(keywords, present: present) {
            return fail(object, .missingProperty(keywords.properties.key(at: missing)))
        }
        for (property, node) in keywords.dependentSchemas where present.contains(property) {
            guard try check(object, against: node, &evaluated) else { return false }
        }
        return try checkUnevaluated(object, against: keywords.unevaluated, &evaluated)
    }

    private mutating func missingProperty(_ keywords: ObjectKeywords, present: BitSet) throws(PayloadError) -> Int? {
        for property in keywords.required where !present.contains(property) { return property }
        try spend(keywords.dependentRequired.count)
        for (property, required) in keywords.dependentRequired where present.contains(property) {
            try spend(required.count)
            for dependent in required where !present.contains(dependent) { return dependent }
        }
        return nil
    }

    private mutating func checkContains(_ array: ValueIndex, _ keywords: ArrayKeywords, _ evaluated: inout Evaluated)
        throws(PayloadError) -> Bool
    {
        guard let node = keywords.contains else { return true }
        var certain = 0
        var possible = 0
        var ignored: Evaluated = nil
        for (position, item) in instance.children(of: array).enumerated() {
            let verdict = try verdict(item, against: node, &ignored)
            guard verdict != .no else { continue }
            possible += 1
            if verdict == .yes { certain += 1 }
            if keywords.containsEvaluates { evaluated?.insert(position) }
        }
        let limits = keywords.containsCount
        let unit = "items that fit \"contains\""
        return check(array, count: possible, CountLimits(minimum: limits.minimum ?? 1), unit: unit)
            && check(array, count: certain, CountLimits(maximum: limits.maximum), unit: unit)
    }

    private mutating func checkUniqueness(_ array: ValueIndex) throws(PayloadError) -> Bool {
        var seen: Set<[UInt8]> = []
        for item in instance.children(of: array) {
            try computeFingerprint(of: item)
            guard seen.insert(fingerprint.withUnsafeBufferPointer(Array.init)).inserted else {
                return fail(item, .repeatedItem)
            }
        }
        return true
    }

    private mutating func checkUnevaluated(
        _ container: ValueIndex, against node: NodeIndex?, _ evaluated: inout Evaluated
    ) throws(PayloadError) -> Bool {
        guard let node else { return true }
        try spend(instance.count(of: container))
        for (position, child) in instance.children(of: container).enumerated()
        where evaluated?.contains(position) != true {
            guard try check(child, against: node) else { return false }
            evaluated?.insert(position)
        }
        return true
    }

    private mutating func check(_ value: ValueIndex, count: Int, _ limits: CountLimits, unit: String) -> Bool {
        if let limit = limits.minimum, count < limit { return fail(value, .count(count, limit: limit, unit: unit)) }
        if let limit = limits.maximum, count > limit { return fail(value, .count(count, limit: limit, unit: unit)) }
        return true
    }

    private mutating func search(_ pattern: Pattern, in string: ValueIndex) throws(PayloadError) -> Verdict {
        try spend(Steps.visit + pattern.stepsPerByte * (instance.count(of: string) + 1))
        if let occurs = instance.withText(of: string, pattern.occurs) { return occurs ? .yes : .no }
        isInDoubt = true
        return .perhaps
    }
}
