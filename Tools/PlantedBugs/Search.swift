import BugInjection
import Files
import Glibc
import Simulator

/// Where a bug was met first.
struct Finding {
    var seed: UInt64
    var runs: Int
    /// Of the processor, in seconds.
    var time: Double
    var failure: Model.Failure
}

/// Runs seed after seed with a bug planted, until the model fails or the time is up.
func search(_ bug: PlantedBug, with model: Model, from first: UInt64, limit: Double) throws -> Finding? {
    #if PLANTED_BUGS
    PlantedBug.plant(bug)
    defer { PlantedBug.plant(nil) }
    #endif
    let start = processorTime()
    var runs = 0
    while processorTime() - start < limit {
        let seed = first &+ UInt64(runs)
        runs += 1
        if let failure = try model.failure(of: seed) {
            return Finding(seed: seed, runs: runs, time: processorTime() - start, failure: failure)
        }
    }
    return nil
}

/// Seconds that this process has had of the processor.
private func processorTime() -> Double { Double(clock()) / 1_000_000 }

extension PlantedBug {
    /// The models that are to find it, each by itself.
    var models: [Model] {
        switch self {
        case .acknowledgedBeforeSync, .recoveryPointAheadOfSync, .tailTrustedUnchecked:
            [.log, .broker]
        case .rollOvertakesSync, .namesNotSynced, .failedSyncForgotten, .closedBeforeLastSync, .cleanMarkerComesBack,
            .leaderEpochsNotStored,
            .producerSnapshotNotSynced, .sequenceNotChecked, .duplicateNotRecognised, .failedWriteKeepsProducers,
            .retentionOvertakesStart, .indexTrustedUnchecked, .producersNotRestored, .recoveredTailNotSynced,
            .truncationNotSynced, .truncationKeepsRecoveryPoint:
            [.log]
        case .cleanedSegmentNotSynced, .compactionForgetsProducers: [.compaction]
        case .highWatermarkAheadOfSync, .failedRoundForgotten, .manyFilesNotSynced: [.partitions]
        case .frameNotSynced, .writeAheadNamesNotSynced, .refusedWriteConfirmed, .releasedBeforeSync,
            .checkpointCoversLaterFrames, .replayNotSynced:
            [.broker]
        case .confirmedAcrossGap, .truncationBeforeRelease, .compactionBeforeRelease, .tornFrameReplayed,
            .staleFramesReplayed, .releasedWritesReplayed:
            [.writeAhead]
        case .journalNotSynced, .journalTailTrustedUnchecked, .metadataSnapshotNotSynced, .metadataNamesNotSynced,
            .controllerEpochNotStored:
            [.metadata]
        case .foundProposalWrittenAgain: [.metadataLog]
        case .unknownProposalTakenForStored, .predecessorNotChecked: [.etcdLog]
        case .newDirectoryNotSynced, .startTakenForClean, .produceAcknowledgedBeforeSync,
            .decisionAcknowledgedBeforeSync,
            .responseOvertakesAnother, .waiterForgottenAtStop:
            [.broker]
        case .acknowledgedBeforeReplication, .followerAheadOfSync, .truncatedToHighWatermark, .joinedAtHighWatermark,
            .joiningReplicasCounted, .recordsTakenBackInEpoch, .epochAdoptedFromFetch, .offsetCountedBeforeComparison,
            .emptiedDirectoryKept, .uncleanElection:
            [.cluster]
        case .markerWrittenTwice, .lastStableOffsetPastOpenTransaction, .offsetsAppliedBeforeMarker, .epochNotRaised,
            .staleEndTxnAccepted, .abortForgottenAfterRestart:
            [.transactions]
        case .markersBeforeDecisionIsStored: [.crashPoints]
        case .compactionOvertakesRoll, .returningReplicaKeepsLog, .mirrorKeepsEligibleReplicas, .slowMirrorDoesNotProbe:
            [.combined]
        }
    }
}
