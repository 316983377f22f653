import MartletArgumentParsing
import MartletCommandSession
import MartletMetadata
import MartletObjectStorage
import MartletPlainText
import MartletRemoteStorage
import MartletTextFormats

struct RemoteVerifyCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "verify", abstract: "Find missing, corrupt and orphaned objects of a backup",
            discussion: """
                Reads the manifests of all restore points, and checks that the objects which they name exist and are long \
                enough. It ends with status 1 if records are missing or corrupt. Orphans are no error: the cluster deletes \
                them in time. The command changes nothing, and needs no broker.
                """,
            examples: [
                Example("check all points", "martlet remote verify s3://backups/production"),
                Example(
                    "compare all records with their checksums", "martlet remote verify s3://backups/production --read"),
            ], seeAlso: ["martlet remote points", "martlet remote restore"])
    }

    @Flag(help: "Download all records, and compare them with their checksums.")
    var read = false
    @Option(valueName: "NAME", help: "Check only this restore point.")
    var point: PointName?
    @OptionGroup var options: StoreOptions
    @OptionGroup var output: OutputOptions

    func run() throws {
        let session = try BucketSession(options)
        let store = try session.chooseStore().id
        let report: StoreVerification.Report = try session.run { bucket, completion in
            StoreVerification(of: store, in: bucket, point: point, readsRecords: read).run(completion: completion)
        }
        guard report.checkedPoints > 0 else { throw RemoteError.other("the store \(store) has no restore point") }
        let status = Terminal.current().show(output.choose(text(of: report), object: json(of: report)))
        guard status == .success, report.isIntact else { throw ExitCode.failure }
    }

    private func text(of report: StoreVerification.Report) -> String {
        var lines = report.damagedPoints.map { "damaged: \($0)" } + report.damage.map { "damaged: \($0)" }
        let checked =
            "\(counted(report.checkedPoints, "restore point")) with \(counted(report.checkedObjects, "object"))"
        if report.isIntact {
            lines.append(read ? "checked \(checked): all records are intact" : "checked \(checked): nothing is missing")
        } else {
            lines.append("checked \(checked): the backup is damaged")
            lines.append("a running cluster repairs its newest backup with 'martlet cluster verify --read-bucket'")
            lines.append("earlier points stay damaged; to check only one point, add --point NAME")
        }
        if !report.orphans.isEmpty {
            let size = byteCountText(Int64(report.orphans.reduce(0) { $0 &+ $1.size }))
            lines.append(
                "no point refers to \(counted(report.orphans.count, "object")) with \(size); --json lists them")
        }
        return lines.map { "\($0.onOneLine)\n" }.joined()
    }

    private func json(of report: StoreVerification.Report) -> JSON {
        let damage = report.damage.map { damage in
            JSON(members: [
                "partition": .string(damage.partition), "startOffset": .integer(damage.offsets.lowerBound),
                "endOffset": .integer(damage.offsets.upperBound), "problem": .string("\(damage.error)"),
            ])
        }
        return JSON(members: [
            "points": .integer(report.checkedPoints), "objects": .integer(report.checkedObjects),
            "damage": .array(damage), "damagedPoints": .array(report.damagedPoints.map { .string("\($0)") }),
            "orphans": .array(report.orphans.map { .string("\($0.object.key)") }),
        ])
    }
}
