import MartletSchemaCore
import MartletTextFormats

// Candidates for strings and numbers. They are guesses from the keywords, which `Sampler` validates.
extension Conjunction {
    /// How many multiples are tried, for a number that has to be a multiple of several others.
    private static let triedMultiples = 32

    private static let textsByFormat = [
        "date-time": SampleValue.timestamp,
        "date": "2026-01-01",
        "time": "12:00:00Z",
        "duration": "PT1S",
        "email": "name@example.com",
        "idn-email": "name@example.com",
        "hostname": "example.com",
        "idn-hostname": "example.com",
        "ipv4": "192.0.2.1",
        "ipv6": "2001:db8::1",
        "uri": "https://example.com/",
        "iri": "https://example.com/",
        "uuid": SampleValue.uuid,
        "json-pointer": "/name",
    ]

    /// - Parameter spare: how many more distinct candidates are needed than usual.
    func stringCandidates(spare: Int, budget: inout SampleBudget) -> [JSON] {
        let limits = strings.map(\.length)
        let shortest = limits.minimum
        let longest = limits.maximum
        var texts = hints.compactMap { $0.format.flatMap { Self.textsByFormat[$0] } }
        texts.append(SampleValue.text)
        texts += (0..<spare).map { "\($0 + 1)-\(SampleValue.text)" }

        var candidates: [JSON] = []
        for text in texts where budget.spend(shortest) {
            let padding = String(repeating: "x", count: max(shortest - text.count, 0))
            candidates.append(.string(String((text + padding).prefix(longest))))
        }
        // These satisfy the simplest patterns, such as ^[A-Z]+$.
        for character in ["a", "A", "1"] where budget.spend(shortest) {
            candidates.append(.string(String(repeating: character, count: max(shortest, 1))))
        }
        return candidates
    }

    /// - Parameter spare: how many more distinct candidates are needed than usual.
    func numberCandidates(spare: Int) -> [JSON] {
        let bounds = numbers.flatMap(\.bounds)
        let lower = bounds.filter { !$0.bound.isUpper }.map(\.limit).max()
        let upper = bounds.filter(\.bound.isUpper).map(\.limit).min()
        let step = numbers.compactMap(\.multipleOf?.value).max() ?? Number(Array("1".utf8))

        // The multiples begin as near to 1 as the bounds allow, and lead away from the bound that is met there.
        let start = min(max(1, lower?.approximation ?? 1), upper?.approximation ?? .infinity)
        let direction: Int128 = start == upper?.approximation ? -1 : 1
        let firstFactor = Int128(Int(exactly: (start / step.approximation).rounded(.up)) ?? 1)
        var texts = (0..<Self.triedMultiples + spare).compactMap { count in
            step.text(multipliedBy: firstFactor + direction * Int128(count))
        }
        let middle = (lower?.approximation ?? 0) / 2 + (upper?.approximation ?? 1) / 2
        if middle.isFinite { texts.append("\(middle)") }
        texts += [lower, upper].compactMap { $0?.description }
        texts.append("0")
        return texts.map(JSON.number)
    }
}

extension Number {
    fileprivate var approximation: Double { Double(description) ?? 0 }

    /// Returns the exact product of this positive number; nil if it has too many digits.
    fileprivate func text(multipliedBy factor: Int128) -> String? {
        guard let significand = Int128(digits) else { return nil }
        let product = significand.multipliedReportingOverflow(by: factor)
        guard !product.overflow else { return nil }
        return Number(Array("\(product.partialValue)e\(exponent)".utf8)).description
    }
}
