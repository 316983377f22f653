import MartletBugInjection
import MartletBytes
import MartletClocks
import MartletCollections
import MartletLogStorage
import MartletMetadata

/// The blocks of tiered partitions that the readers of one shard have asked for, or are expected to ask for next.
///
/// A download belongs to the cache, and not to a fetch. So it goes on when a fetch times out, and readers of the same records
/// share it. A block is *being listed*, *listed*, *downloading*, and then *ready* or *failed*. A failed one is forgotten
/// after a second, and the next read begins anew with the newest pointer. Nothing is stored on the disk.
public final class BlockCache {
    /// What the cache has to tell its shard.
    public enum Event {
        /// A reader that was told to wait should look again.
        case wake
        case failed(RemoteError)
    }

    /// A block that no reader has got yet stays at least so long after its arrival, or after it was last expected.
    private static let protection = Interval.seconds(10)
    /// A reader may come back for the rest of its block. But it may also have ended, and nothing shows that.
    private static let protectionAfterRead = Interval.seconds(1)
    private static let retryDelay = Interval.seconds(1)
    /// Readers get an error when they have waited so long.
    private static let patience = Interval.seconds(30)
    /// The most blocks that are downloaded ahead of one reader.
    private static let largestWindow = 32

    private enum State {
        /// The slot has one offset, until the bounds of its block are known.
        case listing
        case listed(BlockLocation)
        case downloading
        case ready(RemoteBlock)
        case failed(RemoteError)
    }

    private final class Slot {
        let offsets: Range<Int64>
        /// The manifest in which the block was looked up.
        let manifest: ObjectRange?
        /// Whether the slot stands for one offset whose block is not known. It is being listed, or that has failed.
        let isPlaceholder: Bool
        var state: State
        /// The bytes that count against the capacity.
        var cost = 0
        /// Whether a reader has asked for the block. Otherwise it is only downloaded ahead of one.
        var isAwaited = false
        /// How many blocks are downloaded ahead when a reader reaches this one. It doubles from block to block.
        var window = 1
        var protectedUntil = MonotonicTime.distantPast

        init(_ offsets: Range<Int64>, manifest: ObjectRange?, state: State) {
            self.offsets = offsets
            self.manifest = manifest
            self.state = state
            isPlaceholder = if case .listing = state { true } else { false }
        }

        var isReady: Bool { if case .ready = state { true } else { false } }
    }

    private final class Partition {
        let key: TopicIDPartition
        /// By offset, without overlaps.
        var slots: [Slot] = []
        var pointer = RemotePointer()
        /// The sum of the costs of its slots.
        var size = 0
        var lastRead = MonotonicTime.distantPast
        /// Since when readers have waited without any download succeeding.
        var waitingSince: MonotonicTime?

        init(_ key: TopicIDPartition) { self.key = key }

        /// The index of the slot with an offset, or that at which such a slot belongs.
        func slotIndex(of offset: Int64) -> Int { slots.partitionPoint { $0.offsets.upperBound > offset } }

        func slot(at offset: Int64) -> Slot? {
            let slotIndex = slotIndex(of: offset)
            return slotIndex < slots.count && slots[slotIndex].offsets.contains(offset) ? slots[slotIndex] : nil
        }
    }

    private let source: any BlockSource
    private let environment: any RemoteEnvironment
    private let capacity: Int
    private let report: (TopicIDPartition, Event) -> Void
    private var partitions: [TopicIDPartition: Partition] = [:]
    /// Before this time, no block can be evicted.
    private var nextEviction = MonotonicTime.distantPast
    /// Before this time, no partition is expected to have a block to spare.
    private var nextTaking = MonotonicTime.distantPast
    private var isSweepScheduled = false
    /// The bytes of the blocks that are ready or on their way.
    public private(set) var size = 0

    /// - Parameter capacity: in bytes. One block more than that may be held.
    public init(
        capacity: Int, source: any BlockSource, environment: any RemoteEnvironment,
        report: @escaping (TopicIDPartition, Event) -> Void
    ) {
        self.capacity = Threshold.backupManifest.isSmall ? 8 * ExtentContent.largestBlock : capacity
        self.source = source
        self.environment = environment
        self.report = report
    }

    private var now: MonotonicTime { environment.now }

    // MARK: Reading

    /// Looks for the block with an offset of the pointer, and begins the downloads that its reader needs next. If the cache
    /// has no room, none begins and no event follows. The reader then has to come back by itself.
    ///
    /// - Parameter localStartOffset: the reader needs no blocks from here on.
    public func block(
        at offset: Int64, of key: TopicIDPartition, pointer: RemotePointer, localStartOffset: Int64
    ) -> RemoteBlockLookup {
        let partition = partitions[key] ?? addPartition(key)
        partition.pointer = pointer
        partition.lastRead = now
        // Its reader has gone on, so the block before makes room if any is needed.
        if let passed = partition.slot(at: offset - 1), passed.offsets.upperBound == offset {
            protect(passed, for: .zero)
        }
        if let slot = partition.slot(at: offset), isOutdated(slot, of: partition, localStartOffset: localStartOffset) {
            remove(slot, from: partition)
        }
        guard let slot = request(offset, of: partition, isAwaited: true) else { return .downloading }
        slot.isAwaited = true
        switch slot.state {
        case .ready(let block):
            protect(slot, for: Self.protectionAfterRead)
            readAhead(after: slot, of: partition, upTo: min(localStartOffset, pointer.offsets.upperBound))
            return .ready(block)
        case .failed(let error) where error.isDamage:
            return .damaged
        case .listing, .listed, .downloading, .failed:
            let since = partition.waitingSince ?? now
            partition.waitingSince = since
            return now - since < Self.patience ? .downloading : .unavailable
        }
    }

    private func isOutdated(_ slot: Slot, of partition: Partition, localStartOffset: Int64) -> Bool {
        switch slot.state {
        case .ready(let block): block.isOutdated(localStartOffset: localStartOffset)
        // A merge may have replaced the object, and garbage collection have deleted it.
        case .failed(let error): error.isDamage && slot.manifest != partition.pointer.manifest
        case .listing, .listed, .downloading: false
        }
    }

    /// The readers share half of the capacity for this, so that there is room for the blocks that they wait for.
    private func readAhead(after slot: Slot, of partition: Partition, upTo end: Int64) {
        let share = capacity / (2 * partitions.count * ExtentContent.largestBlock)
        let window = min(slot.window, share, Self.largestWindow)
        var offset = slot.offsets.upperBound
        for _ in 0..<window where offset < end {
            guard let next = request(offset, of: partition, isAwaited: false) else { return }
            next.window = max(next.window, 2 * window)
            if next.isPlaceholder { return }
            // A slow reader would otherwise lose these blocks before it has reached them.
            protect(next, for: Self.protection)
            offset = next.offsets.upperBound
        }
    }

    // MARK: Downloading

    /// Returns the slot of an offset, after beginning what it needs next; nil if there is no room for that.
    ///
    /// - Parameter isAwaited: false for reading ahead.
    private func request(_ offset: Int64, of partition: Partition, isAwaited: Bool) -> Slot? {
        guard let slot = partition.slot(at: offset) else {
            return makeRoom(for: partition, isAwaited: isAwaited) ? list(from: offset, of: partition) : nil
        }
        guard case .listed(let location) = slot.state else { return slot }
        protect(slot, for: Self.protection)
        guard makeRoom(for: partition, isAwaited: isAwaited) else { return nil }
        download(location, into: slot, of: partition)
        return slot
    }

    private func list(from offset: Int64, of partition: Partition) -> Slot {
        let slot = Slot(offset..<offset + 1, manifest: partition.pointer.manifest, state: .listing)
        partition.slots.insert(slot, at: partition.slotIndex(of: offset))
        setCost(of: slot, in: partition, to: ExtentContent.largestBlock)
        source.listBlocks(of: partition.pointer, from: offset) { [self] result in
            switch result {
            case .success(let locations): replace(slot, by: locations, in: partition)
            case .failure(let error): fail(slot, of: partition, with: error)
            }
        }
        return slot
    }

    /// Puts blocks in the place of a slot that was being listed, as far as no other block has their offsets.
    ///
    /// The placeholders of other readers give way. Their offsets may lie in a gap, and a block that ended there would have no
    /// batch for a reader just before its end.
    private func replace(_ listing: Slot, by locations: [BlockLocation], in partition: Partition) {
        let offset = listing.offsets.lowerBound
        guard partition.slot(at: offset) === listing, let first = locations.first, let last = locations.last else {
            return
        }
        let listed = first.offsets.lowerBound..<last.offsets.upperBound
        let placeholders = partition.slots.filter { $0.isPlaceholder && $0.offsets.overlaps(listed) }
        for placeholder in placeholders { remove(placeholder, from: partition) }

        let slotIndex = partition.slotIndex(of: offset)
        let start = slotIndex > 0 ? partition.slots[slotIndex - 1].offsets.upperBound : 0
        let end = slotIndex < partition.slots.count ? partition.slots[slotIndex].offsets.lowerBound : .max
        let free = start..<end
        let slots = locations.filter { $0.offsets.overlaps(free) }.map { location in
            var part = location
            part.offsets = location.offsets.clamped(to: free)
            return Slot(part.offsets, manifest: listing.manifest, state: .listed(part))
        }
        partition.slots.insert(contentsOf: slots, at: slotIndex)
        for slot in slots { protect(slot, for: Self.protection) }
        for placeholder in placeholders {
            let wanted = placeholder.offsets.lowerBound
            guard let slot = request(wanted, of: partition, isAwaited: placeholder.isAwaited) else { continue }
            if placeholder.isAwaited { slot.isAwaited = true }
            slot.window = max(slot.window, placeholder.window)
        }
    }

    private func download(_ location: BlockLocation, into slot: Slot, of partition: Partition) {
        slot.state = .downloading
        // Even a tiny block costs a request, so the cache does not hold any number of them.
        setCost(of: slot, in: partition, to: max(location.range.bytes.count, ExtentContent.largestBlock / 16))
        source.download(location, of: partition.pointer) { [self] result in
            switch result {
            case .success(let block):
                slot.state = .ready(block)
                protect(slot, for: Self.protection)
                partition.waitingSince = nil
                if slot.isAwaited { report(partition.key, .wake) }
            case .failure(let error):
                fail(slot, of: partition, with: error)
            }
        }
    }

    private func fail(_ slot: Slot, of partition: Partition, with error: RemoteError) {
        slot.state = .failed(error)
        setCost(of: slot, in: partition, to: 0)
        report(partition.key, .failed(error))
        if slot.isAwaited, error.isDamage { report(partition.key, .wake) }
        environment.schedule(after: Self.retryDelay) { [self] in
            remove(slot, from: partition)
            if slot.isAwaited { report(partition.key, .wake) }
        }
    }

    // MARK: Memory

    private func addPartition(_ key: TopicIDPartition) -> Partition {
        let partition = Partition(key)
        partitions[key] = partition
        scheduleSweep()
        return partition
    }

    private func setCost(of slot: Slot, in partition: Partition, to cost: Int) {
        partition.size += cost - slot.cost
        size += cost - slot.cost
        slot.cost = cost
    }

    private func protect(_ slot: Slot, for duration: Interval) {
        slot.protectedUntil = now + duration
        nextEviction = min(nextEviction, slot.protectedUntil)
    }

    private func remove(_ slot: Slot, from partition: Partition) {
        setCost(of: slot, in: partition, to: 0)
        partition.slots.removeAll { $0 === slot }
    }

    /// Returns whether another download may begin. Reading ahead leaves a quarter of the capacity free. Otherwise:
    ///
    /// 1. The console pages backwards. Each page is a new reader, and ends with blocks downloaded ahead of it.
    /// 2. These blocks fill the cache, and the next page waits until their protection is over.
    private func makeRoom(for partition: Partition, isAwaited: Bool) -> Bool {
        let limit = isAwaited ? capacity : capacity / 4 * 3
        if size >= limit, now >= nextEviction { evict() }
        if isAwaited { removeReadAhead(from: partition) }
        if size >= limit, partition.size == 0, now >= nextTaking { takeFromLargestPartition() }
        return size < limit
    }

    /// Frees a full cache of blocks that nobody has asked for. A block has at least one batch, however large that is. So a single
    /// download ahead of a reader that has ended can use up the free quarter.
    private func removeReadAhead(from partition: Partition) {
        while size >= capacity, let slot = partition.slots.last(where: { $0.isReady && !$0.isAwaited }) {
            remove(slot, from: partition)
        }
    }

    /// Otherwise a reader that keeps asking for many blocks of one partition would starve the readers of all others.
    private func takeFromLargestPartition() {
        if let largest = partitions.values.max(by: { $0.size < $1.size }) {
            let ready = largest.slots.filter(\.isReady)
            if ready.count > 1, let last = ready.last { return remove(last, from: largest) }
        }
        nextTaking = now + Self.retryDelay
    }

    /// Removes all blocks that are not protected. Those with a request or a timer under way stay.
    private func evict() {
        nextEviction = .distantFuture
        for partition in partitions.values {
            partition.slots = partition.slots.filter { slot in
                switch slot.state {
                case .listing, .downloading, .failed:
                    return true
                case .listed, .ready:
                    guard slot.protectedUntil <= now else {
                        nextEviction = min(nextEviction, slot.protectedUntil)
                        return true
                    }
                    setCost(of: slot, in: partition, to: 0)
                    return false
                }
            }
        }
    }

    /// Returns the memory of readers that have gone.
    private func scheduleSweep() {
        guard !isSweepScheduled, !partitions.isEmpty else { return }
        isSweepScheduled = true
        environment.schedule(after: Self.protection) { [self] in
            evict()
            partitions = partitions.filter { !$1.slots.isEmpty || now - $1.lastRead < Self.protection }
            isSweepScheduled = false
            scheduleSweep()
        }
    }
}
