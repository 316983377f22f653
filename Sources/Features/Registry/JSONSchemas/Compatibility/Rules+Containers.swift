/// What a schema says about a property or an item that it does not declare.
private enum ContentModel {
    case open, closed
    case partiallyOpen(NodeIndex)

    init(_ node: NodeIndex?, in shapes: Shapes) {
        self =
            if let node, !shapes.allowsAnything(node) {
                shapes.allowsNothing(node) ? .closed : .partiallyOpen(node)
            } else { .open }
    }
}

extension Rules {
    mutating func compare(_ reader: ObjectKeywords, _ writer: ObjectKeywords) {
        guard comparison.spend(reader.properties.size + writer.properties.size) else { return }
        for (index, property) in reader.properties.values.enumerated() {
            guard let read = property.schema else { continue }
            let name = reader.properties.key(at: index)
            let isNeeded = property.isRequired && !readers.hasDefault(read)
            if let known = writer.properties[name], let written = known.schema {
                if isNeeded, !known.isRequired {
                    report(.required(quoted(name), isDeclared: true), at: .property(name))
                }
                require(read, written, at: .property(name))
                continue
            }
            let model = contentModel(of: writer, in: writers, for: name)
            let presence = isNeeded ? Presence.required : property.isRequired ? .requiredWithDefault : .optional
            compareAdded(.property(name), read, to: model, ifOpen: .propertyAddedToOpenModel(quoted(name), presence))
            if case .open = model { continue }
            if isNeeded { report(.required(quoted(name), isDeclared: false), at: .property(name)) }
        }
        for (index, property) in writer.properties.values.enumerated() {
            let name = writer.properties.key(at: index)
            guard let written = property.schema, reader.properties[name]?.schema == nil else { continue }
            compareRemoved(.property(name), written, from: contentModel(of: reader, in: readers, for: name))
        }
        compareDependencies(reader, writer)
        compareUndeclared("additionalProperties", reader.additional, writer.additional, at: .otherProperties)
        compareUndeclared("unevaluatedProperties", reader.unevaluated, writer.unevaluated, at: .otherProperties)
        compare(reader.count, writer.count, suffix: "Properties")
    }

    mutating func compare(_ reader: ArrayKeywords, _ writer: ArrayKeywords) {
        guard comparison.spend(reader.prefix.count + writer.prefix.count) else { return }
        for position in 0..<max(reader.prefix.count, writer.prefix.count) {
            if position >= writer.prefix.count {
                let model = ContentModel(writer.additional ?? writer.unevaluated, in: writers)
                compareAdded(
                    .item(position), reader.prefix[position], to: model, ifOpen: .itemAddedToOpenModel(position))
            } else if position >= reader.prefix.count {
                let model = ContentModel(reader.additional ?? reader.unevaluated, in: readers)
                compareRemoved(.item(position), writer.prefix[position], from: model)
            } else {
                require(reader.prefix[position], writer.prefix[position], at: .item(position))
            }
        }
        if reader.prefix.isEmpty, writer.additional == nil,
            case .partiallyOpen = ContentModel(reader.additional, in: readers)
        {
            report(.itemsAdded, at: .otherItems)
        } else {
            compareUndeclared(reader.additionalKeyword, reader.additional, writer.additional, at: .otherItems)
        }
        compareUndeclared(
            "additionalItems", reader.ineffectiveAdditional, writer.ineffectiveAdditional, at: .otherItems)
        compareUndeclared("unevaluatedItems", reader.unevaluated, writer.unevaluated, at: .otherItems)
        compare(reader.count, writer.count, suffix: "Items")
        compare(reader.containsCount, writer.containsCount, suffix: "Contains")
        if reader.isUnique, !writer.isUnique { report(.keywordAdded("uniqueItems", value: "true")) }
    }

    private func contentModel(of object: ObjectKeywords, in shapes: Shapes, for name: ArraySlice<UInt8>) -> ContentModel
    {
        for (pattern, node) in object.patterns {
            guard comparison.spend((1 + pattern.stepsPerByte) * (1 + name.count)) else { break }
            if name.withUnsafeBufferPointer(pattern.occurs) == true { return .partiallyOpen(node) }
        }
        let model = ContentModel(object.additional ?? object.unevaluated, in: shapes)
        // Confluent takes an object with patterns as closed to the names that match none of them.
        if case .open = model, !object.patterns.isEmpty { return .closed }
        return model
    }

    /// Only the reader declares `part`; `model` is the writer's.
    private mutating func compareAdded(
        _ part: Part, _ read: NodeIndex, to model: ContentModel, ifOpen violation: @autoclosure () -> Violation
    ) {
        switch model {
        case .closed: break
        case .open: if !readers.allowsAnything(read) { report(violation(), at: part.step) }
        case .partiallyOpen(let written):
            if !require(read, written, at: part.step) { report(.addedButNotCovered(part), at: part.step) }
        }
    }

    /// Only the writer declares `part`; `model` is the reader's.
    private mutating func compareRemoved(_ part: Part, _ written: NodeIndex, from model: ContentModel) {
        switch model {
        case .open: break
        case .closed: if !writers.allowsNothing(written) { report(.removedFromClosedModel(part), at: part.step) }
        case .partiallyOpen(let read):
            if !require(read, written, at: part.step) { report(.removedButNotCovered(part), at: part.step) }
        }
    }

    private mutating func compareUndeclared(
        _ keyword: String, _ reader: NodeIndex?, _ writer: NodeIndex?, at step: PathStep
    ) {
        switch (ContentModel(reader, in: readers), ContentModel(writer, in: writers)) {
        case (.open, _), (_, .closed): break
        case (.closed, _): report(.undeclaredRestricted(keyword, isForbidden: true), at: step)
        case (.partiallyOpen, .open): report(.undeclaredRestricted(keyword, isForbidden: false), at: step)
        case (.partiallyOpen(let read), .partiallyOpen(let written)): require(read, written, at: step)
        }
    }

    private mutating func compareDependencies(_ reader: ObjectKeywords, _ writer: ObjectKeywords) {
        let writtenLists = Dictionary(grouping: writer.dependentRequired) { writer.properties.key(at: $0.property) }
        for (property, required) in reader.dependentRequired {
            let name = reader.properties.key(at: property)
            let read = required.map(reader.properties.key)
            let written = (writtenLists[name] ?? []).flatMap(\.required).map(writer.properties.key)
            guard comparison.spend((read + written).reduce(0) { $0 + 1 + $1.count }) else { return }
            let promised = Set(written)
            let missing = read.filter { !promised.contains($0) }
            guard !missing.isEmpty else { continue }
            let change = promised.isEmpty ? "ADDED" : promised.isSubset(of: read) ? "EXTENDED" : "CHANGED"
            report(.dependentsRequired(quoted(name), listed(missing.map(quoted)), change: change), at: .property(name))
        }
        let writtenSchemas = Dictionary(grouping: writer.dependentSchemas) { writer.properties.key(at: $0.property) }
        for (property, read) in reader.dependentSchemas {
            let name = reader.properties.key(at: property)
            // `dependencies` and `dependentSchemas` may each have a schema for the name.
            if let written = writtenSchemas[name]?.map(\.schema) {
                require(read, written.first { holds(read, $0) } ?? written[0])
            } else {
                report(.dependentSchemaAdded(quoted(name)), at: .property(name))
            }
        }
    }
}
