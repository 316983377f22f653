#if PLANTED_BUGS
import Synchronization
#endif

/// A bug that can be turned on in a build with the flag `PLANTED_BUGS`, to show that a simulation finds it: see `make planted`.
/// In every other build all are off, and the compiler removes the checks.
public enum PlantedBug: CaseIterable, Sendable {
    // The log
    case acknowledgedBeforeSync
    case rollOvertakesSync
    case namesNotSynced
    case recoveryPointAheadOfSync
    case failedSyncForgotten
    case closedBeforeLastSync
    case cleanMarkerComesBack
    case leaderEpochsNotStored
    case producerSnapshotNotSynced
    case sequenceNotChecked
    case duplicateNotRecognised
    case failedWriteKeepsProducers
    case retentionOvertakesStart
    case closedFileNotSynced
    case flushToClosedFileNotSynced
    // Its recovery
    case tailTrustedUnchecked
    case indexTrustedUnchecked
    case producersNotRestored
    case recoveredTailNotSynced
    case recoveredLogsNotSynced
    // Its truncation
    case truncationKeepsRecoveryPoint
    // Compaction
    case cleanedSegmentNotSynced
    case compactionForgetsProducers
    case compactionOvertakesRoll
    // The leader, and the sync rounds
    case highWatermarkAheadOfSync
    case failedRoundForgotten
    case manyFilesNotSynced
    // The write-ahead log
    case frameNotSynced
    case writeAheadNamesNotSynced
    case refusedWriteConfirmed
    case confirmedAcrossGap
    case releasedBeforeSync
    case checkpointCoversLaterFrames
    case truncationBeforeRelease
    case compactionBeforeRelease
    case tornFrameReplayed
    case staleFramesReplayed
    case releasedWritesReplayed
    case replayNotSynced
    // The metadata
    case journalNotSynced
    case journalTailTrustedUnchecked
    case metadataSnapshotNotSynced
    case metadataNamesNotSynced
    case controllerEpochNotStored
    case foundProposalWrittenAgain
    // The metadata in etcd
    case unknownProposalTakenForStored
    case predecessorNotChecked
    // The broker
    case newDirectoryNotSynced
    case startTakenForClean
    case produceAcknowledgedBeforeSync
    case decisionAcknowledgedBeforeSync
    case responseOvertakesAnother
    case waiterForgottenAtStop
    // The replicas of a partition
    case acknowledgedBeforeReplication
    case followerAheadOfSync
    case truncatedToHighWatermark
    case joinedAtHighWatermark
    case joiningReplicasCounted
    case recordsTakenBackInEpoch
    case epochAdoptedFromFetch
    case offsetCountedBeforeComparison
    case emptiedDirectoryKept
    case uncleanElection
    case electedWithoutComparison
    case shorterLogElected
    case returningReplicaKeepsLog
    case followerAppendsAfterRevert
    // Demotions
    case demotionIgnoresFloor
    case demotedReplicaStaysOutBelowFloor
    case demotedBrokerKeepsLeading
    case severalBrokersDemoted
    case accusedWithoutComparison
    case demotionEndsDespiteSymptoms
    case laggingFollowerJoins
    // Moves, and the balancer
    case moveEndsBeforeReplicasAreInSync
    case leaderlessPartitionMoved
    // The scrubber
    case followersNotScrubbed
    // Mirrors
    case mirrorKeepsEligibleReplicas
    case slowMirrorDoesNotProbe
    // Transactions
    case markerWrittenTwice
    case lastStableOffsetPastOpenTransaction
    case offsetsAppliedBeforeMarker
    case epochNotRaised
    case staleEndTxnAccepted
    case abortForgottenAfterRestart
    case markersBeforeDecisionIsStored
    // Share groups
    case shareStartChosenAgain
    case sharePositionOutlivesLog
    case resetForgetsAddedPartitions
    case shareDeliversAbortedRecords
    case acceptAcknowledgedBeforeStored
    case acquiredRecordsNotStored
    case archivingRecordsNotStored
    case failedDeadLetterTakenForWritten
    // Their order by key, and their delays
    case currentRecordOfKeyNotStored
    case fullKeyCacheSkipsRecords
    case nextRecordOfKeyIgnoresItsTime
    case watermarkIgnoresOffset
    case scheduleSpanOutlivesRules
    case scheduleTrustsClock
    // The backup
    case cutWithoutFreeze
    case compactedRangeAppended
    case pointerCommittedBelowFence
    case restoreWithoutPin
    case leaderIgnoresPointer
    case recoveryLeavesTransactionsOpen
    // Damaged copies
    case missingSegmentMovesStart
    case outdatedEpochsBelieved
    case repairMixesCompactions
    // Tiered storage
    case logStartTakenFromFirstSegment
    case shareSkipsRemoteRecords
    case laterAbortsNotGathered
    case restartForgetsTransactions
    case segmentLeavesDiskUnverified
    case lostObjectNotUploaded
}

#if PLANTED_BUGS
extension PlantedBug {
    private static let planted = Mutex<PlantedBug?>(nil)

    /// Turns on this bug in place of any other; nil turns all of them off.
    public static func plant(_ bug: PlantedBug?) { planted.withLock { $0 = bug } }

    public var isOn: Bool { PlantedBug.planted.withLock { $0 == self } }
}
#else
extension PlantedBug {
    @inlinable @inline(__always)
    public var isOn: Bool { false }
}
#endif
