import MartletArgumentParsing
import MartletCommandSession
import MartletObjectStorage
import MartletObjectStoreGateway
import MartletRuntime

struct RemoteCheckCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "check", abstract: "Check that objects can be written, read, listed and deleted",
            discussion: """
                Writes an object of 1 KiB below probes/, reads and lists it, and deletes it again. No broker is needed. \
                If a step fails, the command says why and ends with status 1. It finds credentials as AWS's tools do: in \
                the variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, by a web identity, in ~/.aws/credentials or \
                ~/.aws/config, from the container's endpoint, or from the instance metadata.
                """,
            examples: [
                Example("a bucket of Amazon S3", "martlet remote check s3://backups/production --region eu-west-1"),
                Example("another server", "martlet remote check s3://backups --endpoint http://localhost:8333"),
                Example("a mounted file system", "martlet remote check file:///mnt/backups"),
            ], seeAlso: ["martlet doctor"])
    }

    @Argument(valueName: "URL", help: "The store: s3://BUCKET/PREFIX or file:///DIRECTORY.")
    var url: ObjectStoreURL
    @OptionGroup var storeOptions: ObjectStoreOptions
    @OptionGroup var output: OutputOptions

    func run() throws {
        ProcessSetup.ignoreBrokenPipes()
        let report = try probe()
        let terminal = Terminal.current()
        let status = terminal.show(output.choose(report.text(style: terminal.outputStyle), object: report.json))
        guard status == .success, report.outcome.failure == nil else { throw ExitCode.failure }
    }

    private func probe() throws -> ProbeReport {
        let pool = try BlockingPool(name: "store", threads: 1)
        return try runEventLoop { eventLoop, finish in
            let store = try storeOptions.open(url, eventLoop: eventLoop, pool: pool)
            let timer: ObjectStoreProbe.Timer = { milliseconds, action in
                eventLoop.schedule(after: .milliseconds(milliseconds), action)
            }
            ObjectStoreProbe.run(on: store, random: ProcessRandomNumberGenerator(), timer: timer) { outcome in
                finish(.success(ProbeReport(url: url, bucket: store as? S3Store, outcome: outcome)))
            }
        }
    }
}
