import MartletClocks
import MartletMetadata

/// The name of a restore point: `ROUND-TIME-KIND-FLOOR-TOKEN`, such as `17-1798512000000-complete-3-9f0c4be2d1a07355`.
///
/// It has all that a round, a restore or a garbage collection needs to know of the points that it does not read.
public struct PointName: Sendable, Hashable, Comparable, CustomStringConvertible {
    public let round: Int64
    /// The instant that the point shows, in milliseconds since 1970.
    public let time: Int64
    /// Whether the point has every backed-up partition exactly as it was at that instant.
    public let isComplete: Bool
    /// The round of the oldest point that can still be restored once this one exists; 0 if all can.
    public let floor: Int64
    /// See `RemoteStore.roundToken`.
    let token: UInt64

    public var description: String {
        "\(round)-\(time)-\(isComplete ? "complete" : "partial")-\(floor)-\(token.fixedWidthHexadecimal)"
    }

    public static func < (left: PointName, right: PointName) -> Bool {
        (left.round, left.token) < (right.round, right.token)
    }
}

extension PointName {
    /// Returns nil for any text that is not the `description` of a name.
    public init?(_ text: String) {
        let fields = text.split(separator: "-")
        guard fields.count == 5, let round = Int64(fields[0]), let time = Int64(fields[1]),
            let floor = Int64(fields[3]), let token = UInt64(fields[4], radix: 16)
        else { return nil }
        self.init(round: round, time: time, isComplete: fields[2] == "complete", floor: floor, token: token)
        guard description == text, time < .max / 4 else { return nil }
    }
}

/// A listing of a store's restore points, the oldest first.
public struct PointList: Sendable {
    public let all: [PointName]

    init(_ names: [PointName]) { all = names.sorted() }

    /// The highest floor that any point names. Garbage collection may have deleted what only earlier points refer to.
    var floor: Int64 { all.map(\.floor).max() ?? 0 }

    /// The points from the floor on.
    public var retained: [PointName] {
        let floor = floor
        return all.filter { $0.round >= floor }
    }

    /// The points before the floor. A copy of the store from which nothing is deleted may have all their objects.
    public var expired: [PointName] { all.dropLast(retained.count) }

    /// The floor for the next point: the newest complete point that is older than the window. So every time within the
    /// window has a complete point before it, and the last complete point is never given up.
    func nextFloor(now: WallTime, settings: BackupSettings) -> Int64 {
        let expired = points(olderThan: settings.windowMs, now: now).last(where: \.isComplete)
        return max(floor, expired?.round ?? 0)
    }

    /// The fence for the next round: the round of a quarter window ago. If no point was written since then, the points do not
    /// limit it. Otherwise the failed uploads that have filled a store would never become garbage.
    func nextFence(now: WallTime, settings: BackupSettings) -> Int64 {
        let older = points(olderThan: settings.quarterWindowMs, now: now)
        guard older.count < all.count else { return .max }
        return older.last?.round ?? 0
    }

    /// A driver with a wrong clock gives its points wrong times. One that seems old must not make its younger predecessors
    /// expire, and one from the future must not keep its successors for years.
    private func points(olderThan ageMs: Int64, now: WallTime) -> [PointName] {
        Array(all.filter { $0.time <= now.timestamp }.prefix { $0.time <= now.timestamp - ageMs })
    }

    /// A point that the cluster with this metadata cannot have written; nil if there is none. The metadata has to be at
    /// least as new as the listing.
    func foreignPoint(in store: RemoteStore) -> PointName? {
        guard let newest = all.last else { return nil }
        if newest.round > store.round { return newest }
        if newest.round == store.round, newest.token != store.roundToken { return newest }
        return zip(all, all.dropFirst()).first { $0.round == $1.round }?.1
    }
}
