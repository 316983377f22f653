/// Applies an expression to one record after the other, and notes which of its fields no record has had.
package final class FilterEvaluator {
    package enum Verdict {
        case match
        case mismatch
        /// The record does not match, and its key or value only begins like JSON.
        case malformed
        /// The evaluation has reached its limit of work, and was given up.
        case tooCostly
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
    private let prefilter: Prefilter
    private let arena = ByteArena()
    private var unseenFields: [FieldPath]

    /// - Parameter limitsWork: whether the work for a record is bounded, to about a second in the worst case.
    package init(_ expression: FilterExpression, limitsWork: Bool) {
        self.expression = expression
        self.limitsWork = limitsWork
        prefilter = Prefilter(expression.root)
        unseenFields = expression.fields
    }

    package var usesKey: Bool { expression.usesKey }
    package var usesValue: Bool { expression.usesValue }
    /// Whether a Protobuf message has to be given as `FilterInput.Part.message`.
    package var testsPresence: Bool { expression.testsPresence }

    /// The fields of the expression that no record has had so far, such as `value.items[*].sku`.
    package var missingFields: [String] { unseenFields.map(\.description) }

    package func evaluate(_ record: FilterInput) -> Verdict {
        wasCostly = false
        if !unseenFields.isEmpty { findFields(in: record) }
        guard prefilter.mayMatch(value: record.value.text) else { return .mismatch }
        return evaluateWithoutPrefilter(record)
    }

    func evaluateWithoutPrefilter(_ record: FilterInput) -> Verdict {
        var evaluation = Evaluation(of: record, arena: arena, limits: limits(for: record))
        let result = evaluation.value(of: expression.root)
        arena.removeAll()
        wasCostly = evaluation.totalWork > Self.costlyWork
        if evaluation.isOverLimit { return .tooCostly }
        if case .bool(true) = result { return .match }
        return evaluation.hasSeenMalformedJSON ? .malformed : .mismatch
    }

    /// This is a pass of its own, since the prefilter, `&&` and `||` keep an evaluation from reaching every field.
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
