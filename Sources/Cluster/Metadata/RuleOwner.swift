import MartletBytes
import MartletCollections

/// Says that a file of declarations has set an ACL or a quota's limit, or has given it up. `martlet apply --prune` removes a rule when
/// the last of its owners no longer mentions it. The owners are forgotten with their rule.
public struct RuleOwnerRecord: Sendable, Equatable {
    public static let maximumOwnerBytes = 1_024
    /// Beyond that, a rule forgets its oldest owner.
    public static let maximumOwners = 256

    public var rule: MirroredRule
    /// Empty in a removal of all owners, which only version 0 of the record has.
    public var owner: String
    public var isRemoval: Bool

    public init(rule: MirroredRule, owner: String, isRemoval: Bool = false) {
        self.rule = rule
        self.owner = owner
        self.isRemoval = isRemoval
    }
}

extension FormatLevel {
    /// Whether every broker knows `RuleOwnerRecord`.
    public var hasRuleOwners: Bool { self >= .eight }
}

extension ClusterImage {
    /// The files of declarations that have set the rule, the oldest first.
    public func owners(of rule: MirroredRule) -> [String] { ruleOwners[rule] ?? [] }

    mutating func applyOwner(_ record: RuleOwnerRecord) {
        var files = record.owner.isEmpty ? [] : owners(of: record.rule).filter { $0 != record.owner }
        if !record.isRemoval { files.append(record.owner) }
        ruleOwners[record.rule] = files.isEmpty ? nil : Array(files.suffix(RuleOwnerRecord.maximumOwners))
    }

    var ruleOwnerRecords: [MetadataRecord] {
        let rules = ruleOwners.map { (order: $0.key.encoded, rule: $0.key) }
        let sorted = rules.sorted { $0.order.lexicographicallyPrecedes($1.order) }.map(\.rule)
        return sorted.flatMap { rule in
            owners(of: rule).map { MetadataRecord.ruleOwner(RuleOwnerRecord(rule: rule, owner: $0)) }
        }
    }
}

extension RuleOwnerRecord {
    func encode(into writer: inout ByteWriter) {
        rule.encode(into: &writer)
        writer.writeField(owner)
        writer.write(isRemoval)
    }

    init(_ version: UInt8, from cursor: inout ByteCursor) throws(DecodeError) {
        rule = try MirroredRule(from: &cursor)
        owner = try cursor.field()
        isRemoval = version == 0 ? owner.isEmpty : try cursor.bool()
    }
}
