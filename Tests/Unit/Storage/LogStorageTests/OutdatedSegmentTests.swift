import MartletBytes
import MartletClocks
import MartletFiles
import MartletLogModels
import MartletLogStorage
import MartletSimulatedDisk
import Testing

/// A log that has compacted a value and its tombstone away, beside a replica that has compacted nothing.
@Suite struct OutdatedSegmentTests {
    let compacted: LogHarness
    let other: LogHarness
    /// The list of the compacted segments after the first of two passes.
    let olderList: [UInt8]

    init() throws {
        var configuration = LogConfiguration.compacted
        configuration.deleteRetentionMs = 0
        compacted = try LogHarness(SimulatedFileSystem(), "/t-0", configuration: configuration)
        other = try LogHarness(SimulatedFileSystem(), "/t-0", configuration: configuration)
        for harness in [compacted, other] {
            try harness.append([Keyed("deleted", "1")])
            for index in 0..<12 { try harness.append([Keyed("\(index)", String(repeating: "v", count: 900))]) }
            try harness.append([Keyed("deleted", nil)])
            try harness.roll()
        }
        try compacted.compact()
        olderList = try compacted.content("compacted-segments")
        for harness in [compacted, other] { try harness.roll() }
        compacted.now.timestamp += 1_000
        try compacted.compact()
        try #require(try !compacted.records().contains { $0.key == "deleted" })
    }

    private func expectRepair() throws {
        try compacted.repair(from: other)
        try compacted.reopen()
        #expect(compacted.log.corruptOffsets.isEmpty)
        #expect(try compacted.table() == other.table())
    }

    @Test(arguments: [1, 1 << 20], [true, false])
    func anOlderVersionIsDamage(maximumBytes: Int, isOpen: Bool) throws {
        try compacted.replace(firstLog, with: other.bytes(from: 0, maximumBytes: maximumBytes))
        if isOpen {
            compacted.log.forgetVerification()
            var read = compacted.log.read(from: 0, maximumBytes: 1 << 20, upTo: .max)
            if case .needsDisk(let job) = read { read = compacted.log.finish(job.run()) }
            if case .failed(let error) = read { #expect(error.isMissing) } else { Issue.record("the file was read") }
            try compacted.apply(.rebuild(from: 0))
        }
        for cleanly in [true, false, true] {
            try compacted.reopen(cleanly: cleanly)
            #expect(compacted.log.corruptOffsets == [compacted.log.storedSlices[0].offsets])
        }
        try expectRepair()
    }

    @Test(arguments: [0, 1]) func aMissingSegmentIsDamage(index: Int) throws {
        let lost = compacted.log.storedSlices[index].offsets
        try compacted.fileSystem.removeFile(compacted.path(compacted.names(".log")[index]))
        try compacted.reopen(logStartOffset: 0)
        #expect(compacted.log.corruptOffsets == [lost])
        try expectRepair()
    }

    @Test func aTruncatedFileKeepsItsOtherBatches() throws {
        try compacted.replace(firstLog, with: compacted.content(firstLog).dropLast())
        try compacted.reopen()
        #expect(compacted.log.corruptOffsets.map(\.count) == [1])
        try expectRepair()
    }

    @Test func anOlderListMakesNoDamage() throws {
        try compacted.replace("compacted-segments", with: olderList)
        try compacted.reopen()
        #expect(compacted.log.corruptOffsets.isEmpty)
    }

    @Test func truncatedOffsetsMayGetMoreRecords() throws {
        try compacted.truncate(to: 0)
        for index in 0..<20 { try compacted.append([Keyed("\(index)", "v")]) }
        try compacted.roll()
        try compacted.reopen()
        #expect(compacted.log.corruptOffsets.isEmpty)
    }

    @Test(arguments: ["offset-gaps", "compacted-segments"])
    func theLogIsCompactedWhateverItsPolicy(lostFile: String) throws {
        try compacted.fileSystem.removeFile(compacted.path(lostFile))
        #expect(try LogHarness(compacted.fileSystem, compacted.directory, configuration: .small).log.isCompacted)
    }
}
