import MartletClocks

/// Makes the syntax tree of an expression by recursive descent.
///
///     disjunction = conjunction { ("||" | "or") conjunction }
///     conjunction = negation { ("&&" | "and") negation }
///     negation    = "not" negation | relation
///     relation    = sum [ ("==" | "!=" | "<" | "<=" | ">" | ">=") sum | "in" (list | sum) ]
///     sum         = product { ("+" | "-") product }
///     product     = unary { ("*" | "/" | "%") unary }
///     unary       = ("!" | "-") unary | member
///     member      = primary { "." NAME | "." NAME "(" arguments ")" | "[" disjunction "]" }
///     primary     = literal | NAME | NAME "(" arguments ")" | "(" disjunction ")"
///
/// Source: the language definition of CEL (github.com/google/cel-spec), with `and`, `or` and `not` as in SQL.
struct Parser {
    /// A part of the expression, with what is known about it before any record is seen.
    struct Operand {
        enum Kind: String {
            case boolean = "a condition"
            case number = "a number"
            case string = "a string"
            /// The record decides.
            case dynamic
        }

        let expression: Expression
        let kind: Kind
        var position: Range<Int>
        /// The height of its tree.
        var depth = 1
        /// Set if the operand is a variable of the record, or a field of one.
        var path: FieldPath?
        /// Whether it is a time or a duration.
        var isTime = false

        /// Returns the expression for a comparison or a calculation with other operands.
        func expression(beside others: [Operand]) -> Expression {
            kind != .number && others.contains(where: \.isTime) ? .milliseconds(expression) : expression
        }
    }

    /// The variable of an `exists` or `all` whose condition is being parsed.
    struct ElementVariable {
        let name: String
        let path: FieldPath?
    }

    /// Limits the recursion of the parser and of the evaluator.
    static let maximumDepth = 32

    let literals = ByteArena()
    private(set) var fields: [FieldPath] = []
    private(set) var usedVariables: Set<RecordVariable> = []
    var testsPresence = false
    var elementVariables: [ElementVariable] = []
    var regularExpressionCount = 0
    private let tokens: [Token]
    private let now: WallTime
    private var index = 0
    private var nesting = 0

    /// - Parameter tokens: end with `end`.
    init(tokens: [Token], now: WallTime) {
        self.tokens = tokens
        self.now = now
    }

    mutating func parseWhole() throws(FilterError) -> Expression {
        guard next.kind != .end else { throw FilterError("the filter is empty", at: next.position) }
        let whole = try parseDisjunction()
        guard next.kind == .end else { throw expected("an operator such as ==, && or ||") }
        try require(whole, toBe: .boolean)
        return whole.expression
    }

    // MARK: Operators

    mutating func parseDisjunction() throws(FilterError) -> Operand {
        try enterNesting()
        defer { nesting -= 1 }
        var operands = [try parseConjunction()]
        while skip(symbol: "||") || skip(keyword: "or") { operands.append(try parseConjunction()) }
        return try join(operands, by: Expression.or)
    }

    private mutating func parseConjunction() throws(FilterError) -> Operand {
        var operands = [try parseNegation()]
        while skip(symbol: "&&") || skip(keyword: "and") { operands.append(try parseNegation()) }
        return try join(operands, by: Expression.and)
    }

    private func join(_ operands: [Operand], by make: ([Expression]) -> Expression) throws(FilterError) -> Operand {
        guard operands.count > 1 else { return operands[0] }
        for operand in operands { try require(operand, toBe: .boolean) }
        return try combine(operands, into: make(operands.map(\.expression)), kind: .boolean)
    }

    private mutating func parseNegation() throws(FilterError) -> Operand {
        let start = next.position.lowerBound
        guard skip(keyword: "not") else { return try parseRelation() }
        try enterNesting()
        defer { nesting -= 1 }
        let operand = try parseNegation()
        return try negation(of: operand, from: start)
    }

    private func negation(of operand: Operand, from start: Int) throws(FilterError) -> Operand {
        try require(operand, toBe: .boolean)
        return try combine([operand], into: .not(operand.expression), kind: .boolean, from: start)
    }

    private mutating func parseRelation() throws(FilterError) -> Operand {
        let left = try parseSum()
        if skip(keyword: "in") { return try parseCollection(containing: left) }
        if skip(keyword: "not") {
            guard skip(keyword: "in") else { throw FilterError("in is expected after not", at: next.position) }
            let membership = try parseCollection(containing: left)
            return try negation(of: membership, from: left.position.lowerBound)
        }
        guard case .symbol(let symbol) = next.kind, let comparison = Comparison(rawValue: symbol) else { return left }
        index += 1
        let right = try parseSum()
        try requireComparable(left, with: right)
        try requireComparable(right, with: left)
        let expression = Expression.compare(
            left.expression(beside: [right]), comparison, right.expression(beside: [left]))
        return try combine([left, right], into: expression, kind: .boolean)
    }

    /// Parses what follows `in`.
    private mutating func parseCollection(containing item: Operand) throws(FilterError) -> Operand {
        guard skip(symbol: "[") else {
            let collection = try parseSum()
            guard collection.kind == .dynamic else {
                throw FilterError("a list like [\"a\", \"b\"] or a field is expected", at: collection.position)
            }
            let expression = Expression.isIn(item.expression, collection: collection.expression)
            return try combine([item, collection], into: expression, kind: .boolean)
        }
        let choices = try parseList(until: "]")
        let operands = [item] + choices
        let expression = Expression.isAmong(
            item.expression(beside: choices), choices.map { $0.expression(beside: operands) })
        return try combine(operands, into: expression, kind: .boolean)
    }

    private mutating func parseSum() throws(FilterError) -> Operand {
        var sum = try parseProduct()
        while let operation = skip(operations: [.add, .subtract]) {
            let right = try parseProduct()
            sum = try calculation(operation, left: sum, right: right)
        }
        return sum
    }

    private mutating func parseProduct() throws(FilterError) -> Operand {
        var product = try parseUnary()
        while let operation = skip(operations: [.multiply, .divide, .remainder]) {
            let right = try parseUnary()
            product = try calculation(operation, left: product, right: right)
        }
        return product
    }

    private func calculation(_ operation: Arithmetic, left: Operand, right: Operand) throws(FilterError) -> Operand {
        try require(left, toBe: .number)
        try require(right, toBe: .number)
        let expression = Expression.calculate(
            left.expression(beside: [right]), operation, right.expression(beside: [left]))
        var result = try combine([left, right], into: expression, kind: .number)
        // `now / 1000` is no longer in milliseconds.
        result.isTime = (left.isTime || right.isTime) && (operation == .add || operation == .subtract)
        return result
    }

    private mutating func parseUnary() throws(FilterError) -> Operand {
        let sign = next
        guard skip(symbol: "!") || skip(symbol: "-") else { return try parseMember() }
        try enterNesting()
        defer { nesting -= 1 }
        let operand = try parseUnary()
        if sign.kind == .symbol("!") { return try negation(of: operand, from: sign.position.lowerBound) }
        let zero = Operand(expression: .literal(.integer(0)), kind: .number, position: sign.position)
        return try calculation(.subtract, left: zero, right: operand)
    }

    // MARK: Fields

    private mutating func parseMember() throws(FilterError) -> Operand {
        var operand = try parsePrimary()
        while true {
            if skip(symbol: "[") {
                let key = try parseDisjunction()
                try expect(symbol: "]")
                operand = try selection(of: key, in: operand)
            } else if skip(symbol: ".") {
                let name = try parseName(expected: "the name of a field")
                if skip(symbol: "(") {
                    remember(operand.path)
                    operand = try parseCall(of: name, on: operand)
                } else {
                    operand = try selection(of: string(name.text, at: name.position), in: operand)
                }
            } else {
                remember(operand.path)
                return operand
            }
        }
    }

    private func selection(of key: Operand, in container: Operand) throws(FilterError) -> Operand {
        guard container.kind == .dynamic else {
            throw FilterError("this is \(container.kind.rawValue), and has no fields", at: container.position)
        }
        var selected = try combine(
            [container, key], into: .select(container.expression, key: key.expression), kind: .dynamic)
        switch key.expression {
        case .literal(.string(let name)): selected.path = container.path?.appending(.name(Array(name)))
        case .literal(.integer(let index)): selected.path = container.path?.appending(.index(index))
        default: selected.path = container.path?.appending(.anyElement)
        }
        return selected
    }

    /// Notes a field, so that a search can say that no record had it.
    private mutating func remember(_ path: FieldPath?) {
        guard let path, case .some(let last) = path.steps.last, last != .anyElement else { return }
        if !fields.contains(path) { fields.append(path) }
    }

    private mutating func parsePrimary() throws(FilterError) -> Operand {
        let token = next
        switch token.kind {
        case .integer(let integer):
            index += 1
            return Operand(expression: .literal(.integer(integer)), kind: .number, position: token.position)
        case .double(let double):
            index += 1
            return Operand(expression: .literal(.double(double)), kind: .number, position: token.position)
        case .string(let text):
            index += 1
            return string(text, at: token.position)
        case .identifier:
            let name = try parseName(expected: "a name")
            if skip(symbol: "(") { return try parseCall(of: name, on: nil) }
            return try resolve(name)
        case .symbol("("):
            index += 1
            var inner = try parseDisjunction()
            try expect(symbol: ")")
            inner.position = token.position.lowerBound..<previousEnd
            return inner
        case .symbol("["): throw FilterError("a list can stand only after 'in'", at: token.position)
        case .symbol("."): throw FilterError("a field is written without a leading dot", at: token.position)
        case .symbol, .end: throw expected("a field, a number or a string")
        }
    }

    /// Returns what a name without a dot before it stands for. Any unknown name is a field of the value.
    private mutating func resolve(_ name: Name) throws(FilterError) -> Operand {
        if let level = elementVariables.lastIndex(where: { $0.name == name.text }) {
            let path = elementVariables[level].path
            return Operand(expression: .element(level: level), kind: .dynamic, position: name.position, path: path)
        }
        if let variable = RecordVariable(rawValue: name.text) { return use(variable, at: name.position) }
        switch name.text {
        case "true": return Operand(expression: .literal(.bool(true)), kind: .boolean, position: name.position)
        case "false": return Operand(expression: .literal(.bool(false)), kind: .boolean, position: name.position)
        case "null": return Operand(expression: .literal(.null), kind: .dynamic, position: name.position)
        case "now":
            return Operand(
                expression: .literal(.integer(Int128(now.timestamp))), kind: .number, position: name.position,
                isTime: true)
        case "record":
            try expect(symbol: ".")
            let part = try parseName(expected: "a part of the record, such as value")
            guard let variable = RecordVariable(rawValue: part.text) else {
                let names = RecordVariable.allCases.map(\.rawValue).joined(separator: ", ")
                throw FilterError("a record has no '\(part.text)'; it has \(names)", at: part.position)
            }
            return use(variable, at: name.position.lowerBound..<previousEnd)
        case "and", "or", "not", "in":
            throw FilterError("a field, a number or a string is expected, not '\(name.text)'", at: name.position)
        default:
            let value = use(.value, at: name.position)
            return try selection(of: string(name.text, at: name.position), in: value)
        }
    }

    private mutating func use(_ variable: RecordVariable, at position: Range<Int>) -> Operand {
        usedVariables.insert(variable)
        let kind: Operand.Kind =
            switch variable {
            case .key, .value, .headers: .dynamic
            case .keyAsText, .valueAsText: .string
            case .partition, .offset, .timestamp, .timestampMs: .number
            }
        return Operand(
            expression: .variable(variable), kind: kind, position: position, path: FieldPath(root: variable),
            isTime: variable == .timestamp || variable == .timestampMs)
    }

    private func string(_ text: String, at position: Range<Int>) -> Operand {
        Operand(expression: .literal(.string(literals.copy(text.utf8))), kind: .string, position: position)
    }

    // MARK: Checks

    /// Returns an operand that consists of others, and ends with the last token that was read.
    ///
    /// - Parameter start: where it begins, if not with its first part.
    func combine(
        _ parts: [Operand], into expression: Expression, kind: Operand.Kind, from start: Int? = nil
    ) throws(FilterError) -> Operand {
        let starts = parts.map(\.position.lowerBound) + [start ?? previousEnd]
        let position = (starts.min() ?? previousEnd)..<previousEnd
        let depth = (parts.map(\.depth).max() ?? 0) + 1
        guard depth <= Self.maximumDepth else { throw Self.tooDeep(at: position) }
        return Operand(expression: expression, kind: kind, position: position, depth: depth)
    }

    func require(_ operand: Operand, toBe kind: Operand.Kind) throws(FilterError) {
        guard operand.kind != kind, operand.kind != .dynamic else { return }
        throw FilterError("\(kind.rawValue) is expected, but this is \(operand.kind.rawValue)", at: operand.position)
    }

    /// Refuses a comparison that no record could meet.
    private func requireComparable(_ operand: Operand, with other: Operand) throws(FilterError) {
        if other.kind == .boolean { try require(operand, toBe: .boolean) }
        guard other.kind == .number, case .literal(let literal) = operand.expression, case .string = literal,
            literal.asNumber == nil
        else { return }
        throw FilterError(
            "a number cannot be compared with this string; a time is written as timestamp(\"2026-11-25T20:45:56Z\")",
            at: operand.position)
    }

    private mutating func enterNesting() throws(FilterError) {
        nesting += 1
        if nesting > Self.maximumDepth { throw Self.tooDeep(at: next.position) }
    }

    private static func tooDeep(at position: Range<Int>) -> FilterError {
        FilterError("the filter is nested more than \(maximumDepth) levels deep", at: position)
    }

    // MARK: Tokens

    struct Name {
        let text: String
        let position: Range<Int>
    }

    private var next: Token { tokens[index] }

    /// Where the last token that was read ends.
    private var previousEnd: Int { index > 0 ? tokens[index - 1].position.upperBound : 0 }

    mutating func parseName(expected description: String) throws(FilterError) -> Name {
        guard case .identifier(let text) = next.kind else { throw expected(description) }
        let name = Name(text: text, position: next.position)
        index += 1
        return name
    }

    /// Parses expressions with commas between them, and the closing bracket.
    mutating func parseList(until closer: String) throws(FilterError) -> [Operand] {
        if skip(symbol: closer) { return [] }
        var items = [try parseDisjunction()]
        while skip(symbol: ",") { items.append(try parseDisjunction()) }
        try expect(symbol: closer)
        return items
    }

    mutating func expect(symbol: String) throws(FilterError) {
        guard skip(symbol: symbol) else { throw expected("'\(symbol)'") }
    }

    private mutating func skip(symbol: String) -> Bool {
        guard next.kind == .symbol(symbol) else { return false }
        index += 1
        return true
    }

    private mutating func skip(keyword: String) -> Bool {
        guard next.kind == .identifier(keyword) || next.kind == .identifier(keyword.uppercased()) else { return false }
        index += 1
        return true
    }

    private mutating func skip(operations: [Arithmetic]) -> Arithmetic? {
        guard let operation = operations.first(where: { next.kind == .symbol($0.rawValue) }) else { return nil }
        index += 1
        return operation
    }

    private func expected(_ description: String) -> FilterError {
        let place = next.kind == .end ? "at the end" : "here"
        return FilterError("\(description) is expected \(place)", at: next.position)
    }
}
