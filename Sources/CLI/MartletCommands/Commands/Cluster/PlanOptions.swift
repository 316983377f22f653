import MartletArgumentParsing
import MartletCommandSession
import MartletMetadata

/// The options of commands that move partitions.
struct PlanOptions: ParsableArguments {
    @Flag(help: "Only show what would move, and how many bytes would be replicated.")
    var dryRun = false
    @Option(
        valueName: "RATE",
        help: "Bytes per second that each broker replicates at most, such as 500K or 50M, until all have moved.")
    var throttle: ByteRateArgument?
    @OptionGroup var output: OutputOptions

    /// Whether the partitions that stay where they are have to be kept from growing with their cluster.
    func confirmsReplicas(at level: FormatLevel) -> Bool { level.hasReplicationChoices && !dryRun }
}
