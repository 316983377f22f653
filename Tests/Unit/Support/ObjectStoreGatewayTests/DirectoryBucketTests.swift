import MartletBytes
import MartletFiles
import MartletObjectStorage
import MartletSimulatedDisk
import MartletTestSupport
import Testing

@testable import MartletObjectStoreGateway

/// A directory through power losses and failures of its disk.
@Suite struct DirectoryBucketTests {
    private let key = ObjectKey("data/1/a")
    private let content = [UInt8](repeating: 7, count: 20_000)

    private func makeDisk() throws -> SimulatedFileSystem {
        let disk = SimulatedFileSystem()
        try disk.createDirectory("/bucket/.martlet-store")
        try disk.syncDirectory("/bucket")
        try disk.syncDirectory("/")
        return disk
    }

    private func bucket(on disk: SimulatedFileSystem) -> DirectoryBucket {
        DirectoryBucket(fileSystem: disk, root: "/bucket")
    }

    /// The object's bytes; nil if it does not exist. The listing has to agree.
    private func stored(on disk: SimulatedFileSystem) throws -> [UInt8]? {
        let listed = try bucket(on: disk).listPage(below: ObjectKey("data"), continuation: nil).objects
        guard !listed.isEmpty else {
            #expect(throws: ObjectStoreError.noSuchObject) { try bucket(on: disk).get(key, range: nil) }
            return nil
        }
        #expect(listed.map(\.key) == [key])
        #expect(listed.map(\.size) == [content.count])
        return try bucket(on: disk).get(key, range: nil)
    }

    @Test func aPowerLossLeavesTheWholeObjectOrNone() throws {
        var random = TestSettings.generator()
        var acknowledgedCount = 0
        for changesBeforeLoss in 0..<16 {
            for _ in 0..<20 {
                let disk = try makeDisk()
                disk.cutPower(afterChanges: changesBeforeLoss)
                let isAcknowledged = (try? bucket(on: disk).put(content, at: key, uploadName: "first")) != nil
                let found = try stored(on: disk.crash(using: &random))
                #expect(found == content || (found == nil && !isAcknowledged), "after \(changesBeforeLoss) changes")
                acknowledgedCount += isAcknowledged ? 1 : 0
            }
        }
        #expect(acknowledgedCount > 0, "the losses have not reached the end of a write")
    }

    @Test func aDeletedObjectStaysDeletedAlsoIfTheFirstAttemptFailed() throws {
        var random = TestSettings.generator()
        for _ in 0..<20 {
            let disk = try makeDisk()
            try bucket(on: disk).put(content, at: key, uploadName: "first")
            disk.withFaults { $0.script(.syncDirectory, .broken) }
            #expect(throws: ObjectStoreError.self) { try bucket(on: disk).delete(key) }
            try bucket(on: disk).delete(key)
            #expect(try stored(on: disk.crash(using: &random)) == nil)
        }
    }

    @Test func uploadsOfCrashedProcessesAreRemovedAfterADay() throws {
        let disk = try makeDisk()
        _ = try disk.open("/bucket/.martlet-store/abandoned", .createPrivate)
        disk.now += DirectoryBucket.abandonedUploadAge
        _ = try disk.open("/bucket/.martlet-store/under-way", .createPrivate)
        disk.now += 1
        try bucket(on: disk).put(content, at: key, uploadName: "new")
        #expect(try disk.list("/bucket/.martlet-store") == ["keep", "under-way"])
    }

    @Test func aBareMountPointIsNoEmptyStore() throws {
        let disk = SimulatedFileSystem()
        try disk.createDirectory("/bucket")
        let missing = ObjectStoreError.noSuchBucket
        #expect(throws: missing) { try bucket(on: disk).put(content, at: key, uploadName: "first") }
        #expect(throws: missing) { try bucket(on: disk).get(key, range: nil) }
        #expect(throws: missing) { try bucket(on: disk).listPage(below: ObjectKey("data"), continuation: nil) }
        #expect(throws: missing) { try bucket(on: disk).delete(key) }
        #expect(try disk.list("/bucket").isEmpty)
    }
}
