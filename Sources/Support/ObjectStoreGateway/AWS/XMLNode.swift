import CMartletExpat

/// An element of one of AWS's XML responses, read by Expat. Attributes are dropped, since the responses have no data in them.
struct XMLNode: Equatable {
    /// The responses are at most five elements deep.
    private static let deepest = 16
    /// A page of a listing has 1,000 objects with about ten elements each.
    private static let mostElements = 100_000

    let name: String
    private(set) var children: [XMLNode] = []
    private var characters: [UInt8] = []

    /// The character data directly inside the element.
    var text: String { String(decoding: characters, as: UTF8.self) }

    /// The first child with this name.
    subscript(name: String) -> XMLNode? { children.first { $0.name == name } }

    /// Reads a document, and returns its root.
    ///
    /// Returns nil if it is malformed, incomplete or too large. It also does so for a document with a DOCTYPE, which could
    /// declare entities.
    static func parse(_ bytes: [UInt8]) -> XMLNode? {
        guard let count = Int32(exactly: bytes.count), let parser = XML_ParserCreate(nil) else { return nil }
        defer { XML_ParserFree(parser) }
        let builder = Builder(parser: parser)
        XML_SetUserData(parser, Unmanaged.passUnretained(builder).toOpaque())
        XML_SetStartDoctypeDeclHandler(parser) { builder, _, _, _, _ in Builder.of(builder)?.stop() }
        XML_SetStartElementHandler(parser) { builder, name, _ in
            Builder.of(builder)?.beginElement(named: name.map { String(cString: $0) } ?? "")
        }
        XML_SetEndElementHandler(parser) { builder, _ in Builder.of(builder)?.endElement() }
        XML_SetCharacterDataHandler(parser) { builder, characters, count in
            Builder.of(builder)?.append(UnsafeRawBufferPointer(start: characters, count: Int(count)))
        }
        let isFinal: Int32 = 1
        let status = bytes.withUnsafeBytes { bytes in
            XML_Parse(parser, bytes.baseAddress?.assumingMemoryBound(to: CChar.self), count, isFinal)
        }
        let root = builder.root
        return status == XML_STATUS_OK ? root : nil
    }

    /// Makes the tree from Expat's callbacks.
    private final class Builder {
        private let parser: XML_Parser
        /// The elements that have begun and not ended, the outermost first.
        private var openElements: [XMLNode] = []
        private var elementCount = 0
        private(set) var root: XMLNode?

        init(parser: XML_Parser) { self.parser = parser }

        static func of(_ userData: UnsafeMutableRawPointer?) -> Builder? {
            userData.map { Unmanaged<Builder>.fromOpaque($0).takeUnretainedValue() }
        }

        /// Makes the parsing fail.
        func stop() {
            let isResumable: XML_Bool = 0
            XML_StopParser(parser, isResumable)
        }

        func beginElement(named name: String) {
            openElements.append(XMLNode(name: name))
            elementCount += 1
            if openElements.count > XMLNode.deepest || elementCount > XMLNode.mostElements { stop() }
        }

        func append(_ characters: UnsafeRawBufferPointer) {
            guard let innermost = openElements.indices.last else { return }
            openElements[innermost].characters += characters
        }

        func endElement() {
            guard let element = openElements.popLast() else { return }
            if let parent = openElements.indices.last {
                openElements[parent].children.append(element)
            } else {
                root = element
            }
        }
    }
}
