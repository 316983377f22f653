import MartletBytes

/// Turns the deliveries of the metadata log into images, and reports each change to its subscribers. All images that
/// the program uses come from here.
public final class MetadataFollower {
    /// Why a delivery could not be applied.
    public enum Failure: Error, Equatable, Sendable {
        case replay(MetadataReplayError)
        /// The entry at this offset follows another entry than the newest one here.
        case otherPredecessor(offset: Int64)
        /// The first part of a snapshot is missing, or an entry came before its last part.
        case incompleteSnapshot
    }

    public private(set) var image: ClusterImage
    /// The last entry that `image` includes.
    public private(set) var newestEntry = ProposalID.none
    /// Set by the first delivery that cannot be applied. After that the image stays as it is, and deliveries are
    /// ignored.
    public private(set) var failure: Failure?
    /// The log's entries and snapshots before this offset may have a secret that was dropped since; nil if none is known. It is
    /// the end offset of an image. See `MetadataLog.eraseHistory`.
    public private(set) var droppedSecretsEnd: Int64?
    private var arriving: MetadataSnapshot?
    private var subscribers: [(ClusterDelta) -> Void] = []

    public init(image: ClusterImage = .empty) { self.image = image }

    /// Calls `subscriber` with each change from now on, after the earlier subscribers.
    public func subscribe(_ subscriber: @escaping (ClusterDelta) -> Void) { subscribers.append(subscriber) }

    /// Applies a delivery as one change.
    public func receive(_ delivery: MetadataDelivery) {
        guard failure == nil else { return }
        do throws(Failure) {
            switch delivery {
            case .entries(let entries): try apply(entries)
            case .snapshot(let part): try apply(part)
            }
        } catch {
            failure = error
        }
    }

    /// The change from an empty cluster to the present image, for components that start.
    public var changeFromNothing: ClusterDelta { ClusterDelta(from: .empty, to: image) }

    private func apply(_ entries: [MetadataEntry]) throws(Failure) {
        guard arriving == nil else { throw .incompleteSnapshot }
        guard let last = entries.last else { return }
        var delta = ClusterDelta(base: image)
        var newest = newestEntry
        for entry in entries {
            guard entry.predecessor == newest else { throw .otherPredecessor(offset: entry.batch.firstOffset) }
            do { try delta.replay(entry.batch) } catch { throw .replay(error) }
            newest = entry.id
        }
        if delta.dropsSecret { droppedSecretsEnd = last.batch.endOffset }
        publish(delta, last.id)
    }

    private func apply(_ part: MetadataSnapshotPart) throws(Failure) {
        if part.isFirst {
            arriving = part.content
        } else {
            guard arriving?.position == part.content.position else { throw .incompleteSnapshot }
            arriving?.records += part.content.records
        }
        guard part.isLast, let snapshot = arriving else { return }
        arriving = nil
        let delta: ClusterDelta
        do { delta = try ClusterDelta(base: image, snapshot: snapshot) } catch { throw .replay(error) }
        publish(delta, part.entry)
    }

    private func publish(_ delta: ClusterDelta, _ entry: ProposalID) {
        image = delta.image
        newestEntry = entry
        for subscriber in subscribers { subscriber(delta) }
    }
}

extension MetadataFollower.Failure: CustomStringConvertible {
    public var description: String {
        switch self {
        case .replay(let error): "\(error)"
        case .otherPredecessor(let offset):
            "metadata record \(offset) does not follow the last one that was read: records are missing, or the log was replaced"
        case .incompleteSnapshot: "the beginning or the end of a metadata snapshot is missing"
        }
    }
}
