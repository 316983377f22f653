public struct RepairTotals: Sendable {
    public var ranges: Int64 = 0
    public var offsets: Int64 = 0
    public var bytes: Int64 = 0
}

extension PartitionHost {
    public var repairTotals: RepairTotals { RepairTotals() }
}

extension PartitionRepair {
    public func reportBadFile(at offset: Int64) {}
    public var isActive: Bool { hosted.status.repair != .none }
    public var recent: [Range<Int64>] { [] }
}
