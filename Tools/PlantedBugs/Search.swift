import Foundation
import MartletBugInjection
import MartletModelSupport
import MartletSimulator

/// Runs seed after seed of a model with a bug planted, until the model fails or the time is up.
///
/// The seeds run in a child process, because a failed assertion, which ends the process, is one way of noticing a bug.
struct Search {
    /// Where a bug was met first.
    struct Finding {
        let seed: UInt64
        /// Of the processor.
        let seconds: Double
        let noticed: String
    }

    /// The child process has ended without a verdict, for example because it was killed for lack of memory.
    struct Interruption: Error {
        let reason: String
    }

    /// The first argument of the child process; `arguments` follow.
    static let childCommand = "search"

    let bug: PlantedBug
    let model: Model
    let firstSeed: UInt64

    /// What describes this search to a child process.
    var arguments: [String] { ["\(bug)", model.rawValue, "\(firstSeed)"] }

    /// The seconds of the processor after which no further seed begins.
    static let limit = 600.0

    /// Looks for the bug in a child process.
    ///
    /// - Returns: nil if the time is up.
    /// - Throws: an `Interruption`, or if the child process cannot be started.
    func run() throws -> Finding? {
        let before = Search.secondsOfChildren
        let child = try ChildProcess(arguments: [Search.childCommand] + arguments)
        let lines = try child.readUntilExit().split(separator: "\n")
        let isSignal = child.process.terminationReason == .uncaughtSignal
        let hasTrapped = isSignal && [SIGILL, SIGTRAP].contains(child.process.terminationStatus)
        guard hasTrapped || child.process.terminationStatus == 0 else {
            let cause = isSignal ? "signal" : "exit status"
            let seed = lines.last { UInt64($0) != nil } ?? "none"
            throw Interruption(reason: "\(cause) \(child.process.terminationStatus) at seed \(seed)")
        }
        guard let last = lines.lastIndex(where: { UInt64($0) != nil }), let seed = UInt64(lines[last]) else {
            return nil
        }
        guard let noticed = hasTrapped ? "an assertion fails" : lines[last...].dropFirst().first else { return nil }
        return Finding(seed: seed, seconds: Search.secondsOfChildren - before, noticed: String(noticed))
    }

    /// Prints each seed before it runs, and after the last one what has failed, if anything has.
    func runInChild() throws {
        ChildProcess.exitWithParent()
        #if PLANTED_BUGS
        PlantedBug.plant(bug)
        #endif
        var seed = firstSeed
        while Double(clock()) / 1_000_000 < Search.limit {
            print(seed)
            fflush(nil)
            if let failure = try model.failure(of: seed) { return print(failure.description) }
            seed &+= 1
        }
    }

    private static var secondsOfChildren: Double {
        var usage = rusage()
        getrusage(RUSAGE_CHILDREN.rawValue, &usage)
        return [usage.ru_utime, usage.ru_stime].reduce(0) { $0 + Double($1.tv_sec) + Double($1.tv_usec) / 1_000_000 }
    }
}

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
            .truncationKeepsRecoveryPoint, .closedFileNotSynced:
            [.log]
        case .cleanedSegmentNotSynced, .compactionForgetsProducers: [.compaction]
        case .highWatermarkAheadOfSync, .failedRoundForgotten, .manyFilesNotSynced: [.partitions]
        case .frameNotSynced, .writeAheadNamesNotSynced, .refusedWriteConfirmed, .releasedBeforeSync,
            .checkpointCoversLaterFrames, .replayNotSynced, .flushToClosedFileNotSynced:
            [.broker]
        case .recoveredLogsNotSynced, .startTakenForClean: [.shortLives]
        case .confirmedAcrossGap, .truncationBeforeRelease, .compactionBeforeRelease, .tornFrameReplayed,
            .staleFramesReplayed, .releasedWritesReplayed:
            [.writeAhead]
        case .journalNotSynced, .journalTailTrustedUnchecked, .metadataSnapshotNotSynced, .metadataNamesNotSynced,
            .controllerEpochNotStored:
            [.metadata]
        case .foundProposalWrittenAgain: [.metadataLog]
        case .unknownProposalTakenForStored, .predecessorNotChecked: [.etcdLog]
        case .newDirectoryNotSynced, .produceAcknowledgedBeforeSync, .decisionAcknowledgedBeforeSync,
            .responseOvertakesAnother, .waiterForgottenAtStop:
            [.broker]
        case .acknowledgedBeforeReplication, .followerAheadOfSync, .truncatedToHighWatermark, .epochAdoptedFromFetch,
            .emptiedDirectoryKept, .uncleanElection, .moveEndsBeforeReplicasAreInSync:
            [.cluster]
        case .joinedAtHighWatermark, .joiningReplicasCounted: [.joiningReplicas]
        case .offsetCountedBeforeComparison: [.divergingReplicas]
        case .recordsTakenBackInEpoch: [.fullLeaders]
        case .leaderlessPartitionMoved: [.lostBrokers]
        case .markerWrittenTwice, .lastStableOffsetPastOpenTransaction, .offsetsAppliedBeforeMarker, .epochNotRaised,
            .staleEndTxnAccepted, .abortForgottenAfterRestart:
            [.transactions]
        case .followerAppendsAfterRevert: [.refusedCatchUps]
        case .slowMirrorDoesNotProbe: [.slowSingleMirror]
        case .returningReplicaKeepsLog: [.returningReplicas]
        case .currentRecordOfKeyNotStored, .nextRecordOfKeyIgnoresItsTime, .watermarkIgnoresOffset:
            [.deferral, .orderedQueues]
        case .fullKeyCacheSkipsRecords: [.deferral, .fullKeyCaches]
        case .scheduleSpanOutlivesRules, .scheduleTrustsClock: [.deferral]
        case .markersBeforeDecisionIsStored: [.crashPoints]
        case .sharePositionOutlivesLog, .resetForgetsAddedPartitions: [.sharePositions]
        case .compactionOvertakesRoll: [.slowRolls]
        case .mirrorKeepsEligibleReplicas: [.loweredMinimum]
        case .shareStartChosenAgain, .shareDeliversAbortedRecords, .acquiredRecordsNotStored,
            .failedDeadLetterTakenForWritten:
            [.plainQueues]
        case .acceptAcknowledgedBeforeStored, .archivingRecordsNotStored: [.interruptedQueues]
        case .restoreWithoutPin, .leaderIgnoresPointer, .recoveryLeavesTransactionsOpen: [.backup]
        case .compactedRangeAppended: [.bucketOutages]
        case .cutWithoutFreeze: [.delayedCuts]
        case .pointerCommittedBelowFence: [.stalledUploads]
        case .logStartTakenFromFirstSegment, .laterAbortsNotGathered, .restartForgetsTransactions: [.tiering]
        case .shareSkipsRemoteRecords: [.tieredQueues]
        case .missingSegmentMovesStart: [.lostFirstSegments]
        case .outdatedEpochsBelieved: [.outdatedEpochs]
        case .repairMixesCompactions: [.unevenCompactions]
        case .electedWithoutComparison, .shorterLogElected: [.setBackLeaders]
        case .followersNotScrubbed: [.unreadDamage]
        case .segmentLeavesDiskUnverified: [.lostTieredObjects]
        case .lostObjectNotUploaded: [.lostObjects]
        case .demotionIgnoresFloor, .demotedReplicaStaysOutBelowFloor, .demotedBrokerKeepsLeading,
            .severalBrokersDemoted, .accusedWithoutComparison, .demotionEndsDespiteSymptoms, .laggingFollowerJoins:
            [.gray]
        }
    }
}
