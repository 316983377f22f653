import Foundation
import MartletBytes
import MartletFiles
import MartletLogModels
import MartletLogStorage
import MartletRecords
import MartletRuntime
import MartletSimulatedDisk
import MartletTestSupport
import Testing

@testable import MartletDiskScheduler

struct WriteRouteTests {
    /// How the situation of each row in the README's table comes about. The routes and sizes stand only there.
    private let situations: [String: (Situation) throws -> Void] = [
        "that got the direct route when it was offered buffer space": { $0.keepsDirectRoute = true },
        "of a topic with `flush.messages` above 1": {
            $0.configure { configuration in configuration.flushMessages = 2 }
        },
        "that is the first in its segment": { $0.log = try Situation.makeLog() },
        "after a failed write": { $0.log.writeFailed(FileError("write", "/t-0", code: ENOSPC)) },
        "with the first gap in a follower's offsets": { $0.leavesGap = true },
        "in a directory that has failed": { $0.conditions.hasDirectoryFailed = true },
        "while 16 MiB wait for the write-ahead log": { $0.conditions.bytesInFlight = 16 << 20 },

        "with buffer space, while more than two logs are written": {
            $0.conditions.hasBufferSpace = true
            $0.conditions.areManyLogsWritten = true
        },
        "while more than two logs are written": {
            $0.conditions.areManyLogsWritten = true
            try $0.write(isLogged: false)
        },
        "with buffer space, after a direct write that is being synced": {
            $0.conditions.hasBufferSpace = true
            try $0.write(isLogged: false)
            _ = $0.log.takeSync(now: 0)
        },
        "after a direct write that is not synced yet": { try $0.write(isLogged: false) },
        "with buffer space": { $0.conditions.hasBufferSpace = true },
        "of any other kind": { $0.conditions.bytesInFlight = (16 << 20) - 1 },
    ]

    @Test func writesTakeTheRoutesThatTheReadmeNames() throws {
        let rows = try Row.readAll()
        #expect(rows.map(\.write).sorted() == situations.keys.sorted())
        for row in rows {
            var expected = [100: row.route, 512 << 10: row.route]
            if let limit = row.directBytes { expected = [100: row.route, limit - 1: row.route, limit: "direct"] }
            for (bytes, name) in expected {
                let situation = try Situation()
                try situations[row.write]?(situation)
                let route = try situation.route(bytes: bytes)
                #expect("\(route)" == name, "a write \(row.write), of \(bytes) bytes")
            }
        }
    }

    @Test func aWriteIsNotLoggedIfItsLogWasRetiredMeanwhile() throws {
        let situation = try Situation()
        try situation.stage(bytes: 100)
        _ = try situation.log.takeWrite()?.perform()
        situation.log.retire()
        #expect(WriteRoute.choose(for: situation.log.nextWrite, under: situation.conditions) == .direct)
    }

    @Test func aThirdLogIsRememberedForATenthOfASecond() {
        let logs = [ObjectIdentifier(Int.self), ObjectIdentifier(Bool.self), ObjectIdentifier(String.self)]
        let start = MonotonicTime(nanoseconds: 0)
        var recent = RecentLogs()
        for index in [0, 1, 1, 0, 1] { recent.recordWrite(to: logs[index], now: start) }
        #expect(!recent.areMany(now: start))
        recent.recordWrite(to: logs[2], now: start)
        #expect(recent.areMany(now: start + .milliseconds(99)))
        #expect(!recent.areMany(now: start + .milliseconds(100)))
    }
}

/// A row of the README's table.
private struct Row {
    let write: String
    let route: String
    let directBytes: Int?

    static func readAll() throws -> [Row] {
        let root = #filePath.split(separator: "/").dropLast(5).joined(separator: "/")
        let readme = try String(contentsOfFile: "/\(root)/Sources/Storage/DiskScheduler/README.md", encoding: .utf8)
        let fromHeader = readme.split(separator: "\n").drop { !$0.hasPrefix("| a write |") }
        let lines = fromHeader.dropFirst(2).prefix { $0.hasPrefix("|") }
        return lines.map { line in
            let cells = line.split(separator: "|").map { $0.trimmingCharacters(in: .whitespaces) }
            let kibibytes = Int(cells[2].dropLast(" KiB".count))
            return Row(write: cells[0], route: cells[1], directBytes: kibibytes.map { $0 << 10 })
        }
    }
}

/// A log with one synced batch, in a directory that has nothing else to do.
private final class Situation {
    var log: Log
    var leavesGap = false
    var keepsDirectRoute = false
    var conditions = WriteRoute.Conditions(
        hasBufferSpace: false, areManyLogsWritten: false, bytesInFlight: 0,
        hasDirectoryFailed: false)

    init() throws {
        log = try Situation.makeLog()
        try write(isLogged: false)
        try log.syncDue(now: 0)
    }

    static func makeLog() throws -> Log {
        let disk = SimulatedFileSystem()
        try disk.createDirectory("/t-0")
        let recovered = try LogRecovery.recover(
            directory: "/t-0", fileSystem: disk, configuration: LogConfiguration(), wasCleanShutdown: false,
            recoveryPoint: nil, logStartOffset: nil, now: 0)
        return Log(recovered)
    }

    func configure(_ change: (inout LogConfiguration) -> Void) {
        var configuration = log.configuration
        change(&configuration)
        log.configure(configuration)
    }

    func route(bytes: Int) throws -> WriteRoute {
        try stage(bytes: bytes)
        if keepsDirectRoute { log.keepDirectRoute() }
        return WriteRoute.choose(for: log.nextWrite, under: conditions)
    }

    func write(isLogged: Bool) throws {
        try stage(bytes: 100)
        let result = try #require(log.takeWrite()).perform()
        log.writeCompleted(result, now: 0, isLogged: isLogged)
    }

    /// Stages a batch of exactly this size, as a follower does.
    func stage(bytes: Int) throws {
        let estimate = bytes - 70
        let excess = Situation.batch(valueBytes: estimate).count - bytes
        var memory = Situation.batch(valueBytes: estimate - excess)
        try memory.withUnsafeMutableBytes { memory in
            var batch = try StorableBatch(memory)
            batch.assign(baseOffset: log.logEndOffset + (leavesGap ? 1 : 0), partitionLeaderEpoch: 0)
            _ = log.append(batch, leaderEpoch: 0, now: 0, origin: .replication)
            log.keepStaged()
        }
        try #require(log.nextWriteBytes == Int64(bytes))
    }

    private static func batch(valueBytes: Int) -> [UInt8] {
        var options = BatchBuilder.Options()
        options.sizeLimit = 1 << 20
        var builder = BatchBuilder(options)
        _ = builder.append(timestamp: 0, key: nil, value: [UInt8](repeating: 0, count: valueBytes), headers: [])
        return builder.finish().all.bytes
    }
}
