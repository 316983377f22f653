import MartletConfiguration
import MartletPlainText

/// The limits of the process's control group and of its parents, in version 1 or 2. The lowest limit counts.
package struct ControlGroup: Equatable {
    /// Bytes; nil without limit.
    package private(set) var memoryLimit: Int64?
    /// How many processors' time the group may use; nil without limit.
    package private(set) var processorQuota: Double?
    /// On how many processors the process may run; nil if unknown.
    private var allowedProcessors: Int?

    /// - Parameter read: returns the text of a file of the kernel, or nil.
    package init(read: (String) -> String?) {
        for group in Self.directories(read("/proc/self/cgroup") ?? "") {
            let limit = read("\(group)/memory.max") ?? read("\(group)/memory.limit_in_bytes")
            // For no limit, version 2 has `max`, and version 1 a very large number or -1.
            if let bytes = limit.flatMap({ Int64($0.trimmingSpace) }), bytes < 1 << 60 {
                memoryLimit = min(memoryLimit ?? bytes, bytes)
            }
            let times = ["cpu.max", "cpu.cfs_quota_us", "cpu.cfs_period_us"].compactMap { read("\(group)/\($0)") }
                .flatMap { $0.split(whereSeparator: \.isWhitespace) }.map { Double(Int32($0) ?? 0) }
            if times.count == 2, times.allSatisfy({ $0 > 0 }) {
                processorQuota = min(processorQuota ?? .infinity, times[0] / times[1])
            }
        }
        let mask = read("/proc/self/status")?.split(separator: "\n").first { $0.hasPrefix("Cpus_allowed:") }?.drop {
            $0 != ":"
        }
        allowedProcessors = mask?.reduce(0) { $0 + ($1.hexDigitValue?.nonzeroBitCount ?? 0) }
    }

    /// The settings whose usual defaults are too large for these limits. The buffers get half of the memory.
    ///
    /// - Parameter processors: how many the machine has.
    package func defaults(processors: Int) -> [String: ConfigurationInput.Derived] {
        var values: [String: Int64] = [:]
        let usable = min(allowedProcessors ?? processors, processorQuota.map { Int($0.rounded(.up)) } ?? processors)
        let shards = BrokerConfiguration.defaultShardCount(processors: usable)
        if shards < BrokerConfiguration.defaultShardCount(processors: processors) {
            values[BrokerSetting.shards.name] = Int64(shards)
        }
        if let memoryLimit {
            func lower(_ setting: BrokerSetting<Int64>, from usual: Int64? = nil, to bytes: Int64) {
                if bytes < usual ?? setting.defaultValue { values[setting.name] = max(bytes, 4 << 20) }
            }
            let connectionMemory = Int64(BrokerConfiguration.Network.defaultMemoryBytes)
            lower(.queuedMaxRequestBytes, from: connectionMemory, to: memoryLimit / 4)
            lower(.walBufferBytes, to: memoryLimit / 8)
            lower(.logCleanerDedupeBufferSize, to: memoryLimit / 8)
        }
        return values.mapValues { .init("\($0)", .derivedDefault("the control group's limits")) }
    }

    private static func directories(_ membership: String) -> [String] {
        membership.split(separator: "\n").flatMap { line -> [String] in
            let parts = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
            guard parts.count == 3,
                parts[1].isEmpty || parts[1].split(separator: ",").contains(where: { $0 == "memory" || $0 == "cpu" })
            else { return [] }
            let root = ["/sys/fs/cgroup", parts[1]].filter { !$0.isEmpty }
            let path = parts[2].split(separator: "/")
            return (0...path.count).map { (root + path.prefix($0)).joined(separator: "/") }
        }
    }
}
