import MartletMetadata

/// The points that a garbage collection scans. The fence of the last one limits what it may delete.
///
/// The floor point is usually enough, because the floor moves on. It stands still once it is the newest complete point:
///
/// 1. A large topic is uploaded and deleted, and a complete point follows. Its fence is a quarter window older.
/// 2. The store runs full, and that point becomes the floor.
/// 3. No point needs the topic. But only a later fence passes its objects, and those of the failed uploads.
struct CollectionScope {
    /// It limits the time of a collection. The default settings give 1,440 points in a window.
    private static let mostPoints = 2_000

    /// The oldest retained points, without leaving one out.
    let points: [PointName]
    /// Whether the store has no later point, and takes none. The fence of the present metadata then counts.
    let reachesPresent: Bool

    init(after round: RoundOutcome) {
        let floor = round.point.floor
        let isWritten = round.writeError == nil
        let retained = round.earlierPoints.all.filter { $0.round >= floor } + (isWritten ? [round.point] : [])
        // A listing that lacks the newest known point does not prove that there are no others.
        let newestKnown = round.image.remote.store.flatMap { PointName($0.newestPoint) }
        let isListingCurrent = newestKnown.map { retained.contains($0) } ?? true

        if retained.contains(where: { $0.isComplete && $0.round > floor }) {
            points = retained.filter { $0.round == floor }
            reachesPresent = false
        } else if !isWritten, isListingCurrent, retained.count <= Self.mostPoints {
            points = retained
            reachesPresent = true
        } else {
            // The point of a round that is missing here may still be on its way.
            let consecutive = retained.enumerated().prefix { $0.element.round - floor == Int64($0.offset) }
            points = consecutive.prefix(Self.mostPoints).map(\.element)
            reachesPresent = false
        }
    }
}
