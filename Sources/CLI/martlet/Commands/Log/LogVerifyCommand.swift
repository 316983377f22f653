import ArgumentParsing
import CommandSession
import Files
import Glibc
import LogStorage
import PlainText
import Runtime

struct LogVerifyCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "verify", abstract: "Check the checksums, offsets and indexes of partitions",
            discussion: """
                Reads the whole logs and the write-ahead log, and changes nothing. A running broker changes files, so a partition that looks \
                damaged is checked a second time before it is reported. The command ends with status 1 if there is \
                damage. At its start, a broker rebuilds damaged indexes. It never serves damaged batches, but serves \
                the rest of the log.
                """,
            examples: [
                Example("all partitions of a log directory", "martlet log verify ./data"),
                Example("one partition", "martlet log verify ./data/orders-0"),
            ], seeAlso: ["martlet log dump"])
    }

    /// Microseconds after which a damaged partition is checked again. A running broker needs less time to finish a
    /// write or to rename files.
    private static let pause: UInt32 = 300_000

    @Argument(
        isRequired: true, valueName: "DIR", kind: .directory, help: "Log directories, or partition directories.")
    var directories: [String]

    func run() throws {
        ProcessSetup.ignoreBrokenPipes()
        let terminal = Terminal.current()
        let verifier = LogVerifier(RealFileSystem())
        var found = LogVerification()
        var partitionCount = 0
        for directory in directories {
            guard let partitions = try verifier.partitionDirectories(in: directory) else {
                terminal.writeError(
                    "\(terminal.errorStyle.red("error")): \(directory) is neither a log directory nor a partition directory\n"
                )
                throw ExitCode.failure
            }
            partitionCount += partitions.count
            let replay = try LogVerifyCommand.replay(covering: directory)
            for partition in partitions { found.add(try verify(partition, after: replay, verifier)) }
            if replay?.damagedFrames.isEmpty == false {
                usleep(LogVerifyCommand.pause)
                found.add(try LogVerifyCommand.replay(covering: directory)?.verification ?? LogVerification())
            }
        }
        do throws(OutputError) {
            try terminal.write(LogVerifyCommand.report(found, partitionCount))
        } catch {
            if error != .closed { throw error }
        }
        if !found.damage.isEmpty { throw ExitCode.failure }
    }

    private static func report(_ found: LogVerification, _ partitionCount: Int) -> String {
        var text = ""
        for damage in found.damage {
            text += "\(damage.path)\(damage.position.map { ":\($0)" } ?? ""): \(damage.reason)\n"
        }
        let batches = "\(grouped(found.batches)) batch\(found.batches == 1 ? "" : "es")"
        text += "\(counted(partitionCount, "partition")), \(counted(found.segments, "segment")), \(batches), "
        text += "\(byteCountText(found.bytes)): "
        return text + (found.damage.isEmpty ? "no damage\n" : "\(counted(found.damage.count, "damaged place"))\n")
    }

    private static func replay(covering path: String) throws(FileError) -> WriteAheadReplay? {
        try WriteAheadReplay.covering(resolvedPath(path) ?? path, RealFileSystem())
    }

    private func verify(_ partition: String, after replay: WriteAheadReplay?, _ verifier: LogVerifier) throws
        -> LogVerification
    {
        do throws(FileError) {
            let first = try verifier.verify(partition: partition, after: replay)
            if first.damage.isEmpty { return first }
            usleep(LogVerifyCommand.pause)
            return try verifier.verify(partition: partition, after: LogVerifyCommand.replay(covering: partition))
        } catch {
            // The topic was deleted during the check.
            if error.isMissing, try RealFileSystem().status(partition) == nil { return LogVerification() }
            throw error
        }
    }
}
