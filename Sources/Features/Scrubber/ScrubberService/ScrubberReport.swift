import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogStorage
import MartletMetrics
import MartletPartitions
import MartletRuntime
import MartletScrubbing

/// The state of a broker's scrubber and of its repairs, for ManageScrubber and the metrics.
struct ScrubberReport: Sendable {
    struct Shard: Sendable {
        let repairs: RepairTotals
        /// The damaged and the repaired offsets.
        private(set) var findings: [ReplicaFinding] = []
        private(set) var isRepairing = false

        init(_ host: PartitionHost, isWanted: (_ topic: String) -> Bool) {
            repairs = host.repairTotals
            host.topics.forEachHosted { hosted in
                guard isWanted(hosted.id.topic) else { return }
                if hosted.repair.isActive { isRepairing = true }
                for offsets in hosted.log.corruptOffsets.prefix(ReplicaFinding.maximumCount) {
                    findings.append(ReplicaFinding(.damaged, in: hosted.id, offsets: offsets))
                }
                for offsets in hosted.repair.recent {
                    findings.append(ReplicaFinding(.repaired, in: hosted.id, offsets: offsets))
                }
            }
        }
    }

    let isEnabled: Bool
    let checkpoint: ScrubCheckpoint
    let readBytes: Int64
    let badFiles: Int64
    let failedComparisons: Int64
    /// Those that the shards do not have.
    let findings: [ReplicaFinding]
    let shards: [Shard]
    let now: WallTime

    private func repaired(_ figure: (RepairTotals) -> Int64) -> Int64 { shards.reduce(0) { $0 &+ figure($1.repairs) } }

    func response(progressOf pass: ScrubPass?) -> ManageScrubberResponse {
        let all = (findings + shards.flatMap(\.findings)).sorted {
            ($0.topic, $0.partition, $0.startOffset) < ($1.topic, $1.partition, $1.startOffset)
        }
        return ManageScrubberResponse(
            isEnabled: isEnabled, hasWholePass: checkpoint.hasWholePass, passAgeMs: checkpoint.passAgeMs(now: now),
            isRunning: pass != nil, checkedReplicas: Int32(clamping: pass?.checkedReplicas ?? 0),
            totalReplicas: Int32(clamping: pass?.totalReplicas ?? 0), readBytes: pass?.readBytes ?? 0,
            failedComparisons: failedComparisons, badFiles: badFiles, repairedRanges: repaired(\.ranges),
            repairedOffsets: repaired(\.offsets), repairedBytes: repaired(\.bytes),
            findings: ReplicaFinding.Kind.allCases.flatMap { all.of($0).prefix(ReplicaFinding.maximumCount) })
    }

    func write(to writer: inout ExpositionWriter) {
        writer.begin(
            "martlet_scrubber_pass_age_seconds", .gauge,
            "Time since the last whole pass of the scrubber has ended, or since it first ran.")
        writer.sample(Double(checkpoint.passAgeMs(now: now)) / 1_000)
        writer.begin("martlet_scrubber_read_bytes_total", .counter, "Bytes that the scrubber has read from the disks.")
        writer.sample(readBytes)
        writer.begin("martlet_scrubber_bad_files_total", .counter, "Recoveries of logs with a missing or damaged file.")
        writer.sample(badFiles)
        writer.begin("martlet_scrubber_unchecked_replicas", .gauge, "Replicas whose last check has failed.")
        writer.sample(findings.of(.unchecked).count)
        writer.begin(
            "martlet_scrubber_different_ranges", .gauge,
            "Ranges of offsets in which replicas differ without a majority.")
        writer.sample(findings.of(.different).count)
        writer.begin("martlet_log_repaired_ranges_total", .counter, "Damaged ranges of offsets that were repaired.")
        writer.sample(repaired(\.ranges))
        writer.begin("martlet_log_repaired_offsets_total", .counter, "Damaged offsets that were repaired.")
        writer.sample(repaired(\.offsets))
        writer.begin("martlet_log_repaired_bytes_total", .counter, "Bytes that were fetched for repairs.")
        writer.sample(repaired(\.bytes))
        writer.begin("martlet_log_cut_files", .gauge, "Files named .cut, with bytes that were removed from a log.")
        writer.sample(findings.of(.cutFile).count)
    }
}
