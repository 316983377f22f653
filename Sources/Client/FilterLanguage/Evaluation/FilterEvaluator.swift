/// Applies an expression to one record after the other, and notes which of its fields no record has had.
package final class FilterEvaluator {
    package enum Verdict: Equatable {
        case match
        /// The expression is false, or needs a field that the record lacks.
        case mismatch
        case error(EvaluationError)
    }

    /// The units of work that any record may take. A unit is about one byte that is read.
    private static let workPerRecord = 500_000
    private static let workPerByte = 256
    private static let maximumWork = 32_000_000
    private static let maximumPatternWork = 100_000_000
    private static let costlyWork = 1_000_000

    /// Whether the last evaluation may have taken more than a few milliseconds.
    package private(set) var wasCostly = false
    private let expression: FilterExpression
    private let limitsWork: Bool
    private let arena = ByteArena()
    private var unseenFields: [NamedField]

    /// - Parameter limitsWork: whether the work for a record is bounded, to about a second in the worst case.
    package init(_ expression: FilterExpression, limitsWork: Bool) {
        self.expression = expression
        self.limitsWork = limitsWork
        unseenFields = expression.fields
    }

    package var usesKey: Bool { expression.usesKey }
    package var usesValue: Bool { expression.usesValue }
    /// Whether a Protobuf message has to be given as `FilterInput.Part.message`.
    package var testsPresence: Bool { expression.testsPresence }

    /// The fields of the expression that no record has had so far, such as `value.items[*].sku`.
    package var missingFields: [String] { unseenFields.map(\.description) }

    package func evaluate(_ record: FilterInput) -> Verdict {
        if !unseenFields.isEmpty { findFields(in: record) }
        var evaluation = Evaluation(of: record, arena: arena, limits: limits(for: record))
        let result = evaluation.value(of: expression.root)
        defer { arena.removeAll() }
        wasCostly = evaluation.totalWork > Self.costlyWork || evaluation.isOverLimit
        if evaluation.isOverLimit { return .error(.tooCostly) }
        if case .bool(let isTrue) = result { return isTrue ? .match : .mismatch }
        return Operation.logic.failure(for: result).asError.map(Verdict.error) ?? .mismatch
    }

    /// This is a pass of its own, since `&&` and `||` keep an evaluation from reaching every field.
    private func findFields(in record: FilterInput) {
        var evaluation = Evaluation(of: record, arena: arena, limits: limits(for: record))
        unseenFields.removeAll { evaluation.has($0) }
        arena.removeAll()
    }

    private func limits(for record: FilterInput) -> WorkLimits {
        guard limitsWork else { return .none }
        let general = min(Self.workPerRecord + Self.workPerByte * record.size, Self.maximumWork)
        return WorkLimits(general: general, patterns: Self.maximumPatternWork)
    }
}
