import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletLogStorage
import MartletOfflineTools
import MartletPlainText
import MartletRuntime
import MartletTextFormats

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

    @Argument(
        isRequired: true, valueName: "DIR", kind: .directory, help: "Log directories, or partition directories.")
    var directories: [String]
    @OptionGroup var output: OutputOptions

    func run() throws {
        ProcessSetup.ignoreBrokenPipes()
        let terminal = Terminal.current()
        var verification = LogVerificationRun()
        for directory in directories {
            guard try verification.add(directory) else {
                terminal.writeError(
                    "\(terminal.errorStyle.red("error")): \(directory) is neither a log directory nor a partition directory\n"
                )
                throw ExitCode.failure
            }
        }
        do throws(OutputError) {
            let found = verification.found
            let count = verification.partitionCount
            try terminal.write(output.choose(Self.report(found, count), object: Self.json(found, count)))
        } catch {
            if error != .closed { throw error }
        }
        if !verification.found.damage.isEmpty { throw ExitCode.failure }
    }

    private static func json(_ found: LogVerification, _ partitionCount: Int) -> JSON {
        let damage = found.damage.map {
            JSON(members: [
                "path": .string($0.path), "position": .nullable($0.position), "reason": .string("\($0.reason)"),
            ])
        }
        return JSON(members: [
            "partitions": .integer(partitionCount), "segments": .integer(found.segments),
            "batches": .integer(found.batches), "bytes": .integer(found.bytes), "damage": .array(damage),
        ])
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
}
