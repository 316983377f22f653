import MartletBytes
import MartletClocks
import MartletLogStorage
import MartletMetadata
import MartletObjectStorage
import MartletTestSupport
import Testing

@testable import MartletRemoteStorage

/// The objects in a bucket outlive the version that wrote them.
@Suite struct FormatTests {
    private let key = ObjectKey("an/object")
    private let manifest = Manifest(entries: [Samples.entry(0..<2, .page), Self.indexedEntry])
    private let identity = StoreIdentity(id: StoreID(1), clusterID: "cluster", creationTime: 2, lender: StoreID(3))
    private let point = RestorePoint(
        name: Samples.name(round: 10, time: 99), clusterID: "cluster",
        image: Samples.image([Samples.record(of: Samples.pointer(2..<12))]),
        shortfalls: [RestorePoint.Shortfall(partition: Samples.partition, endOffset: nil)],
        retentionDefaults: [1: RetentionDefaults(texts: ["retention.ms": "-1"])])

    private func withChecksum(_ content: some Sequence<UInt8>) -> [UInt8] {
        let bytes = Array(content)
        return bytes + withUnsafeBytes(of: bytes.checksum.bigEndian, Array.init)
    }

    @Test func objectsComeBackAsTheyWere() throws {
        #expect(try Manifest.decode(manifest.encoded(at: .newest), of: key).get() == manifest)
        #expect(try StoreIdentity.decode(identity.encoded, of: key).get() == identity)
        let decoded = try RestorePoint.decode(point.encoded, of: key).get()
        #expect(decoded.name == point.name)
        #expect(decoded.shortfalls == point.shortfalls)
        #expect(decoded.image == point.image)
        #expect(decoded.retentionDefaults == point.retentionDefaults)
    }

    @Test func aPointWithoutDefaultsHasTheVersionThatEarlierBrokersRead() throws {
        var old = point
        old.retentionDefaults = [:]
        #expect(point.encoded[4] == 1)
        #expect(old.encoded[4] == 0)
        #expect(try RestorePoint.decode(old.encoded, of: key).get().image == point.image)
    }

    private static var indexedEntry: ManifestEntry {
        var entry = Samples.entry(2..<9, .packedExtent, size: 10)
        entry.index = EntryIndex(
            blocks: [EntryIndex.Block(endOffset: 9, size: 10, checksum: 8, maxTimestamp: 20)], maxTimestamp: 20,
            retentionTimestamp: 20, isAgeVerified: true, lastStableOffset: 6, abortCount: 1, abortsChecksum: 9)
        return entry
    }

    /// These bytes were written by hand. Varlongs are in zigzag form, so 2 is written as 4.
    private func manifestUpToIndex(version: UInt8) -> [UInt8] {
        var bytes = Array("MRTM".utf8)
        bytes += [version, 0, 0, 1]  // cleaned offset, round of the copy, entries
        bytes += [1, 4, 14, 6, 0, 20]  // kind, first offset, offsets, epoch, gaps, size
        bytes += [0, 0, 0, 0, 0, 0, 0, 0xA, 10, 0, 0, 0, 0, 0, 0, 0, 2]  // store, round, random
        bytes += [0, 20, 0, 0, 0, 7]  // position, length, checksum
        return bytes
    }

    @Test(arguments: [FormatLevel.zero, .one])
    func theFormatOfAManifestIsFixed(level: FormatLevel) {
        var expected = manifestUpToIndex(version: level == .zero ? 1 : 2)
        expected += [40, 0]  // the two timestamps
        if level == .one { expected += [1] }  // the age is verified
        expected += [6, 2, 0, 0, 0, 9]  // unstable offsets, aborts, their checksum
        expected += [1, 0, 20, 0, 0, 0, 8, 0]  // blocks; offsets after it, size, checksum, timestamp
        expected += [2, 0xAB, 0xCD]  // summary
        var manifest = Manifest(entries: [Self.indexedEntry])
        manifest.encodedSummary = [0xAB, 0xCD]
        #expect(manifest.encoded(at: level) == withChecksum(expected))
    }

    @Test(arguments: [FormatLevel.zero, .one])
    func theAgeOfAnExtentOfLevel0DoesNotDeleteIt(level: FormatLevel) throws {
        let stored = try Manifest.decode(Manifest(entries: [Self.indexedEntry]).encoded(at: level), of: key).get()
        let now = WallTime(timestamp: 1_000)
        let expiry = TieringSettings(retentionMs: 100).expiry(of: stored, now: now)
        #expect(expiry.endOffset == (level == .zero ? nil : 9))
        #expect(expiry.undecided == (level == .zero ? stored.entries[0] : nil))
        #expect(TieringSettings(retentionBytes: 0).expiry(of: stored, now: now).endOffset == 9)
    }

    @Test(arguments: [8, 9] as [Int64]) func noExtentExpiresBeyondTheBounds(bound: Int64) {
        let bounds = ExpiryBounds(byTime: bound, bySize: bound)
        let settings = TieringSettings(retentionMs: 100, retentionBytes: 0, bounds: bounds)
        let expiry = settings.expiry(of: Manifest(entries: [Self.indexedEntry]), now: WallTime(timestamp: 1_000))
        #expect(expiry.endOffset == (bound == 9 ? 9 : nil))
    }

    @Test(arguments: [true, false], [2, 8, 9] as [Int64])
    func anExtentWithAnUnfinishedJobDoesNotExpire(isByTime: Bool, firstUnfinished: Int64) {
        let bounds = ExpiryBounds(byTime: isByTime ? firstUnfinished : .max, bySize: isByTime ? .max : firstUnfinished)
        let settings = TieringSettings(
            retentionMs: isByTime ? 100 : nil, retentionBytes: isByTime ? nil : 0, bounds: bounds)
        let expiry = settings.expiry(of: Manifest(entries: [Self.indexedEntry]), now: WallTime(timestamp: 1_000))
        #expect(expiry.endOffset == (firstUnfinished == 9 ? 9 : nil))
    }

    @Test func aManifestOfVersion0IsReadWithoutASummary() throws {
        let old = try Manifest.decode(withChecksum(manifestUpToIndex(version: 0)), of: key).get()
        #expect(old.entries == [Samples.entry(2..<9, .packedExtent, size: 10)])
        #expect(old.summary == nil)
    }

    @Test func everyChangedOrMissingByteIsDamage() {
        let bytes = manifest.encoded(at: .newest)
        let damage = Result<Manifest, RemoteError>.failure(.damaged(key, reason: "is corrupt"))
        for position in bytes.indices {
            var changed = bytes
            changed[position] ^= 0x10
            #expect(Manifest.decode(changed, of: key) == damage)
            #expect(Manifest.decode(Array(bytes[..<position]), of: key) == damage)
        }
    }

    /// A leader replaces a damaged manifest. It must not do that to one that it merely cannot read.
    @Test func aLaterVersionIsNoDamage() {
        var content = manifest.encoded(at: .newest).dropLast(4)
        content[4] = ObjectFormat.manifestAfterDisable.version + 1
        let error = #expect(throws: RemoteError.self) { try Manifest.decode(withChecksum(content), of: key).get() }
        #expect(error?.isDamage == false)
    }

    @Test func anyContentWithARightChecksumIsReadOrRefused() {
        var generator = TestSettings.generator()
        var refusals = 0
        for _ in TestSettings.cases(0..<20_000, quick: 1_000) {
            var content = [manifest.encoded(at: .newest), identity.encoded, point.encoded].randomElement(
                using: &generator)!
                .dropLast(4)
            let position = Int.random(in: 5..<content.count, using: &generator)
            let length = Int.random(in: 1...9, using: &generator)
            let byte = [0, 0xFF, UInt8.random(in: .min ... .max, using: &generator)].randomElement(using: &generator)!
            content.replaceSubrange(position...position, with: repeatElement(byte, count: length))
            let bytes = withChecksum(content)
            let readings: [[UInt8]?] = [
                try? Manifest.decode(bytes, of: key).get().encoded(at: .newest),
                try? StoreIdentity.decode(bytes, of: key).get().encoded,
                try? RestorePoint.decode(bytes, of: key).get().encoded,
            ]
            if readings.allSatisfy({ $0 == nil }) { refusals += 1 }
        }
        #expect(refusals > 0)
    }

    @Test func onlyTheKeysThatMartletWritesAreRecognized() {
        let object = RemoteObjectID(store: Samples.storeID, round: 17, random: 0xBEEF)
        #expect("\(object.key)" == "000000000000000a/data/17-000000000000beef")
        #expect(RemoteObjectID(object.key) == object)
        for name in ["data/017-000000000000beef", "data/17-beef", "other/17-000000000000beef", "data/notes"] {
            #expect(RemoteObjectID(ObjectKey("000000000000000a/\(name)")) == nil)
        }
        #expect(
            PointName("17-5-partial-3-0000000000000011")
                == Samples.name(round: 17, time: 5, isComplete: false, floor: 3))
        #expect(PointName("17-5-other-3-0000000000000011") == nil)
    }

    @Test func aPointHasNoPasswordOfABroker() {
        let settings = ["listener.name.tls.ssl.keystore.password": "secret", "log.retention.ms": "5"].map {
            MetadataRecord.configuration(ConfigurationRecord(resource: .allBrokers, key: $0.key, value: $0.value))
        }
        let image = Samples.image(settings)
        let stored = RestorePoint.image(atCut: image, atEnd: image)
        #expect(stored.configuration(of: .allBrokers) == ["log.retention.ms": "5"])
    }
}
