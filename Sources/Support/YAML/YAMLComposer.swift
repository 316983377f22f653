extension YAMLNode {
    /// Parses a text with at most one document. Without a document the result is null.
    ///
    /// - Throws: if the text is not YAML, exceeds a limit, or has a tag, a second document or a duplicate key.
    package init(parsing bytes: [UInt8]) throws(YAMLError) {
        guard bytes.count <= YAMLNode.maximumBytes else {
            throw YAMLError(line: 1, "the text is larger than \(YAMLNode.maximumBytes >> 20) MiB")
        }
        var composer = YAMLComposer(events: YAMLEventReader(bytes))
        self = try composer.document()
    }
}

/// Builds the tree of a document from the parser's events.
private struct YAMLComposer {
    /// A node, with what it would take if its aliases were written out.
    private struct Subtree {
        let node: YAMLNode
        /// The bytes of its scalars, and one more for each node.
        let size: Int
        /// 0 for a scalar.
        let depth: Int
    }

    private static let nullSpellings: Set = ["", "~", "null", "Null", "NULL"]
    private static let mergeKey = "<<"

    private let events: YAMLEventReader
    /// A node gets here when it is complete, so none can contain itself.
    private var anchors: [String: Subtree] = [:]
    /// The size of all that was read. An alias counts as much as the node that it names: otherwise ten short lines, each
    /// with ten aliases of the line before, would make a reader visit ten billion nodes.
    private var size = 0

    init(events: YAMLEventReader) { self.events = events }

    mutating func document() throws(YAMLError) -> YAMLNode {
        var root: YAMLNode?
        while true {
            let event = try events.next()
            switch event.kind {
            case .streamEnd: return root ?? YAMLNode(content: .null, line: 1)
            case .documentStart where root != nil: throw YAMLError(line: event.line, "a second document begins")
            case .streamStart, .documentStart, .documentEnd: continue
            default: root = try subtree(beginningWith: event, level: 0).node
            }
        }
    }

    /// - Parameter level: how many collections are around the node.
    private mutating func subtree(beginningWith event: YAMLEvent, level: Int) throws(YAMLError) -> Subtree {
        guard !event.hasTag else { throw YAMLError(line: event.line, "tags (!) are not supported") }
        let sizeBefore = size
        let content: YAMLNode.Content
        var depth = 0
        switch event.kind {
        case .alias(let name):
            guard let named = anchors[name] else {
                throw YAMLError(line: event.line, "an alias has no anchor; text that begins with * needs quotes")
            }
            try checkDepth(level + named.depth, line: event.line)
            try grow(by: named.size, line: event.line)
            content = named.node.content
            depth = named.depth
        case .scalar(let text, let isPlain):
            try grow(by: text.utf8.count + 1, line: event.line)
            content = isPlain && YAMLComposer.nullSpellings.contains(text) ? .null : .scalar(text)
        default:
            try checkDepth(level + 1, line: event.line)
            try grow(by: 1, line: event.line)
            let children = try readChildren(level: level + 1)
            let nodes = children.map(\.node)
            content = event.kind == .mappingStart ? .mapping(try entries(keysAndValues: nodes)) : .sequence(nodes)
            depth = (children.map(\.depth).max() ?? 0) + 1
        }
        let subtree = Subtree(node: YAMLNode(content: content, line: event.line), size: size - sizeBefore, depth: depth)
        if let anchor = event.anchor { anchors[anchor] = subtree }
        return subtree
    }

    /// Reads nodes up to the end of their collection.
    private mutating func readChildren(level: Int) throws(YAMLError) -> [Subtree] {
        var children: [Subtree] = []
        while true {
            let event = try events.next()
            if event.kind == .collectionEnd { return children }
            children.append(try subtree(beginningWith: event, level: level))
        }
    }

    private func entries(keysAndValues nodes: [YAMLNode]) throws(YAMLError) -> [YAMLNode.Entry] {
        var own: [YAMLNode.Entry] = []
        var merged: [YAMLNode.Entry] = []
        var lines: [String: Int] = [:]
        for index in stride(from: 0, to: nodes.count - 1, by: 2) {
            let line = nodes[index].line
            let value = nodes[index + 1]
            guard case .scalar(let key) = nodes[index].content else {
                throw YAMLError(line: line, "a key must be text")
            }
            if let first = lines[key] { throw YAMLError(line: line, "the key \(key) is in line \(first) already") }
            lines[key] = line
            if key == YAMLComposer.mergeKey {
                merged = try entries(toMerge: value)
            } else {
                own.append(YAMLNode.Entry(key: key, line: line, value: value))
            }
        }
        // A mapping's own keys count before merged ones, and those of an earlier mapping before those of a later one.
        for entry in merged where lines[entry.key] == nil {
            lines[entry.key] = entry.line
            own.append(entry)
        }
        return own
    }

    private func entries(toMerge value: YAMLNode) throws(YAMLError) -> [YAMLNode.Entry] {
        var sources = [value]
        if case .sequence(let elements) = value.content { sources = elements }
        var merged: [YAMLNode.Entry] = []
        for source in sources {
            guard case .mapping(let entries) = source.content else {
                throw YAMLError(line: source.line, "<< needs a mapping, or a list of mappings")
            }
            merged += entries
        }
        return merged
    }

    private mutating func grow(by amount: Int, line: Int) throws(YAMLError) {
        size += amount
        guard size <= 2 * YAMLNode.maximumBytes else {
            throw YAMLError(line: line, "the aliases make the document too large")
        }
    }

    private func checkDepth(_ depth: Int, line: Int) throws(YAMLError) {
        guard depth <= YAMLNode.maximumDepth else {
            throw YAMLError(line: line, "values are nested deeper than \(YAMLNode.maximumDepth) levels")
        }
    }
}
