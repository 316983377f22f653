/// The syntax tree of a filter.
indirect enum Expression {
    case literal(Value)
    case variable(RecordVariable)
    /// The variable of an enclosing `exists` or `all`. The outermost one has the level 0.
    case element(level: Int)
    /// A field of an object, a header, or an element of an array.
    case select(Expression, key: Expression)
    case has(Expression)
    case not(Expression)
    case and([Expression])
    case or([Expression])
    case compare(Expression, Comparison, Expression)
    case calculate(Expression, Arithmetic, Expression)
    /// `x in [a, b]`
    case isAmong(Expression, [Expression])
    /// `x in value.tags`
    case isIn(Expression, collection: Expression)
    case convert(Expression, Conversion)
    /// A field beside a time or a duration, as in `paid < now`. If it is a text, it is read as one of those.
    case milliseconds(Expression)
    case test(Expression, StringTest, Expression)
    case matches(Expression, Pattern)
    case quantify(Quantifier, collection: Expression, condition: Expression)
    /// `items.sku=A7`. CEL has no syntax for it, since the record decides which steps of the path are arrays.
    case fieldEquals(FieldCondition)
}

/// The parts of a record. Their names are those of Kafbat's filters, which begin with `record.` there.
enum RecordVariable: String, CaseIterable {
    case key, keyAsText, value, valueAsText, headers, partition, offset, timestamp, timestampMs
}

/// A field that an expression names.
enum NamedField: CustomStringConvertible {
    case path(FieldPath)
    case ofCondition(FieldCondition)

    var description: String {
        switch self {
        case .path(let path): path.description
        case .ofCondition(let condition): condition.path.description
        }
    }
}

/// The way to a field in CEL, such as `value.items[*].sku`.
struct FieldPath: Equatable, CustomStringConvertible {
    enum Step: Equatable {
        case name([UInt8])
        case index(Int128)
        /// The variable of an `exists` or `all`, or an index that is calculated.
        case anyElement
    }

    let root: RecordVariable
    var steps: [Step] = []

    func appending(_ step: Step) -> FieldPath { FieldPath(root: root, steps: steps + [step]) }

    var description: String {
        var text = root.rawValue
        for step in steps {
            switch step {
            case .name(let bytes):
                let name = String(decoding: bytes, as: UTF8.self)
                text += Lexer.isIdentifier(name) ? ".\(name)" : "[\(name.debugDescription)]"
            case .index(let index): text += "[\(index)]"
            case .anyElement: text += "[*]"
            }
        }
        return text
    }
}
