import Glibc
import MartletSimulatedDisk
import Testing

@testable import MartletFiles

@Suite struct OldKernelTests {
    @Test(arguments: [
        "4.18.0-553.el8_10.x86_64": false, "5.7": false, "": false, "5.8.0": true, "5.10.0-33": true, "6.1": true,
    ])
    func onlyLaterKernelsReportTheErrorsOfAFileSystem(release: String, reports: Bool) {
        #expect(KernelVersion(release: release).reportsErrorsOfFileSystem == reports)
    }

    private func diskWithClosedFile() throws -> SimulatedFileSystem {
        let disk = SimulatedFileSystem(seed: 7)
        try disk.createDirectory("/data/t-0")
        try disk.open("/data/t-0/0.log", .replace).writeAll([1, 2, 3], at: 0)
        return disk
    }

    @Test func theErrorOfAClosedFileIsReported() throws {
        let disk = try diskWithClosedFile()
        disk.withFaults { $0.script(.sync, .broken) }
        #expect(throws: FileError.self) { try volume(on: disk).sync() }
    }

    @Test func aLackOfDescriptorsIsWaitedOut() throws {
        let disk = try diskWithClosedFile()
        disk.withFaults { $0.script(.syncDirectory, .error(24)) }
        #expect(throws: Never.self) { try volume(on: disk).sync() }
    }

    private func volume(on disk: SimulatedFileSystem) -> FileByFileVolume {
        FileByFileVolume(path: "/data", in: disk, closingSyncs: ClosingSyncs())
    }

    @Test(arguments: [false, true]) func theErrorOfAClosingSyncIsKeptForItsFile(isInBackground: Bool) async throws {
        let syncs = ClosingSyncs()
        await withCheckedContinuation { (closed: CheckedContinuation<Void, Never>) in
            // The mark must not stay on a thread of the tests.
            runInBackground {
                if isInBackground { BackgroundClosing.enableForThisThread() }
                for inode: ino_t in 1...40 {
                    // A device cannot be synced.
                    let descriptor = open("/dev/null", O_WRONLY | O_CLOEXEC)
                    syncs.syncAndClose(ClosingSyncs.Entry(descriptor: descriptor, inode: inode, path: "\(inode)"))
                }
                closed.resume()
            }
        }
        for inode: ino_t in [40, 40, 1] {
            #expect(throws: FileError("fdatasync", "\(inode)", code: EINVAL)) { try syncs.confirm(inode: inode) }
        }
        try syncs.confirm(inode: 41)
    }
}
