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

    /// The first argument of the child process; the bug, the model and the first seed follow.
    static let childCommand = "search"

    let bug: PlantedBug
    let model: Model
    let firstSeed: UInt64

    /// Seconds of the processor. A seed of `combined` takes about twenty, and only one in thirty finds its rarest bug.
    var limit: Double {
        let slowModels: [Model] = [.combined, .slowMirrors, .orderedQueues, .returningReplicas, .backup, .tiering]
        return slowModels.contains(model) ? 1_800 : 300
    }

    /// Looks for the bug in a child process.
    ///
    /// - Returns: nil if the time is up.
    /// - Throws: an `Interruption`, or if the child process cannot be started.
    func run() throws -> Finding? {
        let child = Process()
        let output = Pipe()
        let before = Search.secondsOfChildren
        child.executableURL = URL(filePath: "/proc/self/exe").resolvingSymlinksInPath()
        child.arguments = [Search.childCommand, "\(bug)", model.rawValue, "\(firstSeed)"]
        child.environment = ProcessInfo.processInfo.environment.merging(["SWIFT_BACKTRACE": "enable=no"]) { $1 }
        child.standardOutput = output
        try child.run()
        let lines = String(decoding: try output.fileHandleForReading.readToEnd() ?? Data(), as: UTF8.self)
            .split(separator: "\n")
        child.waitUntilExit()
        let isSignal = child.terminationReason == .uncaughtSignal
        let hasTrapped = isSignal && [SIGILL, SIGTRAP].contains(child.terminationStatus)
        guard hasTrapped || child.terminationStatus == 0 else {
            let cause = isSignal ? "signal" : "exit status"
            let seed = lines.last { UInt64($0) != nil } ?? "none"
            throw Interruption(reason: "\(cause) \(child.terminationStatus) at seed \(seed)")
        }
        guard let last = lines.lastIndex(where: { UInt64($0) != nil }), let seed = UInt64(lines[last]) else {
            return nil
        }
        guard let noticed = hasTrapped ? "an assertion fails" : lines[last...].dropFirst().first else { return nil }
        return Finding(seed: seed, seconds: Search.secondsOfChildren - before, noticed: String(noticed))
    }

    /// Prints each seed before it runs, and after the last one what has failed, if anything has.
    func runInChild() throws {
        Search.exitWithParent()
        #if PLANTED_BUGS
        PlantedBug.plant(bug)
        #endif
        var seed = firstSeed
        while Double(clock()) / 1_000_000 < limit {
            print(seed)
            fflush(nil)
            if let failure = try model.failure(of: seed) { return print(failure.description) }
            seed &+= 1
        }
    }

    /// Ends this process when the parent is gone, even by kill -9: `poll` reports a pipe that has lost its reader.
    private static func exitWithParent() {
        Thread.detachNewThread {
            var output = pollfd(fd: STDOUT_FILENO, events: 0, revents: 0)
            while output.revents == 0 { poll(&output, 1, -1) }
            _exit(1)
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
            .checkpointCoversLaterFrames, .replayNotSynced, .recoveredLogsNotSynced, .flushToClosedFileNotSynced:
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
            .emptiedDirectoryKept, .uncleanElection, .moveEndsBeforeReplicasAreInSync, .leaderlessPartitionMoved:
            [.cluster]
        case .markerWrittenTwice, .lastStableOffsetPastOpenTransaction, .offsetsAppliedBeforeMarker, .epochNotRaised,
            .staleEndTxnAccepted, .abortForgottenAfterRestart:
            [.transactions]
        case .followerAppendsAfterRevert: [.combined]
        case .slowMirrorDoesNotProbe: [.slowMirrors]
        case .returningReplicaKeepsLog: [.returningReplicas]
        case .currentRecordOfKeyNotStored, .fullKeyCacheSkipsRecords, .nextRecordOfKeyIgnoresItsTime,
            .watermarkIgnoresOffset:
            [.deferral, .orderedQueues]
        case .scheduleSpanOutlivesRules, .scheduleTrustsClock: [.deferral]
        case .markersBeforeDecisionIsStored: [.crashPoints]
        case .sharePositionOutlivesLog, .resetForgetsAddedPartitions: [.combined]
        case .compactionOvertakesRoll, .mirrorKeepsEligibleReplicas,
            .shareStartChosenAgain, .shareDeliversAbortedRecords, .acceptAcknowledgedBeforeStored,
            .acquiredRecordsNotStored, .archivingRecordsNotStored, .failedDeadLetterTakenForWritten:
            [.combined]
        case .cutWithoutFreeze, .compactedRangeAppended, .pointerCommittedBelowFence, .restoreWithoutPin,
            .leaderIgnoresPointer, .recoveryLeavesTransactionsOpen:
            [.backup]
        case .logStartTakenFromFirstSegment, .shareSkipsRemoteRecords, .laterAbortsNotGathered,
            .restartForgetsTransactions:
            [.tiering]
        }
    }
}
