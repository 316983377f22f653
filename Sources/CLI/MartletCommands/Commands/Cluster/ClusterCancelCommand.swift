import MartletAdminCore
import MartletArgumentParsing
import MartletBytes
import MartletCommandSession
import MartletTextFormats

struct ClusterCancelCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "cancel", abstract: "Stop moving partitions: they keep the replicas that they had",
            discussion: "Limits that --throttle has set are removed, unless another move needs them.",
            examples: [
                Example("stop all moves", "martlet cluster cancel"),
                Example("stop moving one topic", "martlet cluster cancel orders"),
            ], seeAlso: ["martlet cluster move"])
    }

    @Argument(
        isRequired: false, valueName: "TOPIC[:N,…]", kind: .topic,
        help: "Topics, or some partitions of them. (default: all)")
    var topics: [PartitionSelection]
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            let cancellation = ReassignmentCancellation(of: topics, client: session.client) { show($0, session) }
            let outcome = try session.call(cancellation.start)
            try conclude(outcome, session)
        }
    }

    private func show(_ event: ReassignmentCancellation.Event, _ session: ClusterSession) {
        switch event {
        case .cancelled(let partition):
            session.write(output.choose("\(partition) stays where it was\n", result: "cancelled", of: partition.json))
        case .alreadyMoved(let partition):
            session.write(output.choose("\(partition) has moved already\n", result: "moved", of: partition.json))
        case .failed(let error): session.report(error)
        }
    }

    private func conclude(_ outcome: ReassignmentCancellation.Outcome, _ session: ClusterSession) throws {
        switch outcome {
        case .impossible(let error): throw CommandFailure(error.reason, advice: error.advice)
        case .nothingMoving:
            session.write(output.choose("no partition is moving\n", result: "unchanged"))
        case .finished(let hadFailures): if hadFailures { throw ExitCode.failure }
        }
    }
}
