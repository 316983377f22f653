import Bytes
import Metadata
import ObjectStorage
import TestSupport
import Testing

@testable import RemoteStorage

/// The objects in a bucket outlive the version that wrote them.
@Suite struct FormatTests {
    private let key = ObjectKey("an/object")
    private let manifest = Manifest(entries: [Samples.entry(2..<9, .page), Samples.entry(9..<12, .packedExtent)])
    private let identity = StoreIdentity(id: StoreID(1), clusterID: "cluster", creationTime: 2, lender: StoreID(3))
    private let point = RestorePoint(
        name: Samples.name(round: 10, time: 99), clusterID: "cluster",
        image: Samples.image([Samples.record(of: Samples.pointer(2..<12))]),
        shortfalls: [RestorePoint.Shortfall(partition: Samples.partition, endOffset: nil)])

    private func withChecksum(_ content: some Sequence<UInt8>) -> [UInt8] {
        let bytes = Array(content)
        return bytes + withUnsafeBytes(of: bytes.checksum.bigEndian, Array.init)
    }

    @Test func objectsComeBackAsTheyWere() throws {
        #expect(try Manifest.decode(manifest.encoded, of: key).get() == manifest)
        #expect(try StoreIdentity.decode(identity.encoded, of: key).get() == identity)
        let decoded = try RestorePoint.decode(point.encoded, of: key).get()
        #expect(decoded.name == point.name)
        #expect(decoded.shortfalls == point.shortfalls)
        #expect(decoded.image == point.image)
    }

    /// These bytes were written by hand. Varlongs are in zigzag form, so 2 is written as 4.
    @Test func theFormatOfAManifestIsFixed() {
        var expected = Array("MRTM".utf8)
        expected += [0, 0, 0, 1]  // version, cleaned offset, round of the copy, entries
        expected += [1, 4, 14, 6, 0, 20]  // kind, first offset, offsets, epoch, gaps, size
        expected += [0, 0, 0, 0, 0, 0, 0, 0xA, 10, 0, 0, 0, 0, 0, 0, 0, 2]  // store, round, random
        expected += [0, 20, 0, 0, 0, 7]  // position, length, checksum
        #expect(Manifest(entries: [Samples.entry(2..<9, .packedExtent, size: 10)]).encoded == withChecksum(expected))
    }

    @Test func everyChangedOrMissingByteIsDamage() {
        let bytes = manifest.encoded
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
        var content = manifest.encoded.dropLast(4)
        content[4] = 1
        let error = #expect(throws: RemoteError.self) { try Manifest.decode(withChecksum(content), of: key).get() }
        #expect(error?.isDamage == false)
    }

    @Test func anyContentWithARightChecksumIsReadOrRefused() {
        var generator = TestSettings.generator()
        var refusals = 0
        for _ in TestSettings.cases(0..<20_000, quick: 1_000) {
            var content = [manifest.encoded, identity.encoded, point.encoded].randomElement(using: &generator)!
                .dropLast(4)
            let position = Int.random(in: 5..<content.count, using: &generator)
            let length = Int.random(in: 1...9, using: &generator)
            let byte = [0, 0xFF, UInt8.random(in: .min ... .max, using: &generator)].randomElement(using: &generator)!
            content.replaceSubrange(position...position, with: repeatElement(byte, count: length))
            let bytes = withChecksum(content)
            let readings: [[UInt8]?] = [
                try? Manifest.decode(bytes, of: key).get().encoded,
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
