/// The sizes of recent large responses, from which the next ones are estimated.
///
/// An estimate rises at once with a large response, and halves with each small one.
struct ResponseSizes {
    struct Resource: Hashable {
        let method: HTTPMethod
        let path: [String]
    }

    private static let maximumCount = 256

    private var estimates: [Resource: Int] = [:]

    /// 0 unless the resource has had a large response lately.
    func estimate(for resource: Resource) -> Int { estimates[resource] ?? 0 }

    mutating func record(bytes: Int, of resource: Resource) {
        let estimate = max(bytes, self.estimate(for: resource) / 2)
        estimates[resource] = estimate > HTTPLimits.smallBodyBytes ? estimate : nil
        guard estimates.count > Self.maximumCount else { return }
        if let smallest = estimates.min(by: { $0.value < $1.value }) { estimates[smallest.key] = nil }
    }
}
