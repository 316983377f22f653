import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletTextFormats

struct ClusterGrowCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "grow", abstract: "Turn a running broker that is alone into the first one of a cluster",
            discussion: """
                The broker moves its metadata into etcd, and goes on serving its clients meanwhile. Its later starts find \
                the metadata there by themselves. If the command is interrupted, run it again: it waits for the same move.

                Nothing is changed if etcd does not respond, or if it has a cluster of this name already. If etcd asks for \
                a login or a certificate, start the broker with the settings martlet.metadata.store.* first, but without \
                martlet.metadata.store itself.
                """,
            examples: [
                Example(
                    "let other brokers join the one at localhost:9092",
                    "martlet cluster grow --store etcd://localhost:2379/orders")
            ], seeAlso: ["martlet cluster move", "martlet server"])
    }

    @Option(
        valueName: "ADDRESS",
        help: "Where the cluster keeps its metadata: etcd://HOST:PORT,HOST:PORT/NAME, with a name of your choice.")
    var store: String
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            let outcome = try session.call { session.admin.cluster.grow(store: store, completion: $0) }
            switch outcome {
            case .alreadyCluster(let count):
                throw CommandFailure("there are \(count) brokers: this is a cluster already")
            case .grown(let broker):
                session.write(
                    output.choose(advice(after: broker, session), result: "grown", ["broker": .integer(broker)]))
            }
        }
    }

    private func advice(after broker: Int32, _ session: ClusterSession) -> String {
        """
        broker \(broker) is the first one of a cluster now: its metadata is in \(store)

        The cluster keeps this broker's retention, so new brokers need no settings for it.
        Start more brokers, each with a node.id and a data directory of its own:
          martlet server --listen HOST:9092 --data DIR --set node.id=\(broker + 1) --set martlet.metadata.store=\(store)
        Topics without a chosen replication factor get replicas there by themselves. Move the others, for example:
          \(session.hint("martlet cluster move TOPIC --to \(broker),\(broker + 1)"))

        """
    }
}
