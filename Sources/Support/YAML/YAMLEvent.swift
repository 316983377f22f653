import CMartletYaml

/// One step of LibYAML's parser, copied out of its memory.
struct YAMLEvent {
    enum Kind: Equatable {
        case streamStart, streamEnd, documentStart, documentEnd
        case sequenceStart, mappingStart, collectionEnd
        case scalar(String, isPlain: Bool)
        case alias(String)
    }

    let kind: Kind
    let line: Int
    private(set) var anchor: String?
    private(set) var hasTag = false

    fileprivate init(_ event: yaml_event_t) {
        line = event.start_mark.line + 1
        switch event.type {
        case YAML_STREAM_START_EVENT: kind = .streamStart
        case YAML_DOCUMENT_START_EVENT: kind = .documentStart
        case YAML_DOCUMENT_END_EVENT: kind = .documentEnd
        case YAML_SEQUENCE_END_EVENT, YAML_MAPPING_END_EVENT: kind = .collectionEnd
        case YAML_ALIAS_EVENT: kind = .alias(String(cString: event.data.alias.anchor))
        case YAML_SEQUENCE_START_EVENT:
            kind = .sequenceStart
            anchor = event.data.sequence_start.anchor.map { String(cString: $0) }
            hasTag = event.data.sequence_start.tag != nil
        case YAML_MAPPING_START_EVENT:
            kind = .mappingStart
            anchor = event.data.mapping_start.anchor.map { String(cString: $0) }
            hasTag = event.data.mapping_start.tag != nil
        case YAML_SCALAR_EVENT:
            let scalar = event.data.scalar
            let text = String(decoding: UnsafeBufferPointer(start: scalar.value, count: scalar.length), as: UTF8.self)
            kind = .scalar(text, isPlain: scalar.style == YAML_PLAIN_SCALAR_STYLE)
            anchor = scalar.anchor.map { String(cString: $0) }
            hasTag = scalar.tag != nil
        default: kind = .streamEnd
        }
    }
}

/// Owns LibYAML's parser and its input, to both of which the library keeps pointers.
final class YAMLEventReader {
    private let parser = UnsafeMutablePointer<yaml_parser_t>.allocate(capacity: 1)
    private let input: UnsafeMutableBufferPointer<UInt8>

    init(_ bytes: [UInt8]) {
        input = .allocate(capacity: bytes.count)
        _ = input.initialize(from: bytes)
        let isInitialized = yaml_parser_initialize(parser) == 1
        precondition(isInitialized, "there is no memory for a YAML parser")
        yaml_parser_set_input_string(parser, input.baseAddress, input.count)
    }

    deinit {
        yaml_parser_delete(parser)
        parser.deallocate()
        input.deallocate()
    }

    func next() throws(YAMLError) -> YAMLEvent {
        var event = yaml_event_t()
        guard yaml_parser_parse(parser, &event) == 1 else { throw syntaxError }
        defer { yaml_event_delete(&event) }
        return YAMLEvent(event)
    }

    private var syntaxError: YAMLError {
        let state = parser.pointee
        let problem = state.problem.map { String(cString: $0) } ?? "there is not enough memory"
        guard state.error != YAML_READER_ERROR else {
            // An error of the encoding has an offset in place of a line.
            let lineBreaks = input.prefix(max(state.problem_offset, 0)).count { $0 == UInt8(ascii: "\n") }
            return YAMLError(line: lineBreaks + 1, "this is not YAML: \(problem)")
        }
        let context = state.context.map { " \(String(cString: $0)) that begins in line \(state.context_mark.line + 1)" }
        return YAMLError(line: state.problem_mark.line + 1, "this is not YAML: \(problem)\(context ?? "")")
    }
}
