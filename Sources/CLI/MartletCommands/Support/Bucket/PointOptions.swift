import MartletArgumentParsing
import MartletPlainText
import MartletRemoteStorage
import MartletRuntime

/// The options that choose a restore point.
struct PointOptions: ParsableArguments {
    @Option(
        valueName: "TIME",
        help: """
            Take the last point before this time, such as 2026-12-24T18:00Z, or 2h for two hours ago. A time without a \
            zone is in UTC. (default: now)
            """
    )
    var at: String?
    @Option(valueName: "NAME", help: "Take this restore point.")
    var point: PointName?

    func validate() throws {
        guard at == nil || point == nil else { throw ValidationError("--at and --point exclude each other") }
    }

    func selection(now: WallTime) throws -> ClusterRestore.Selection {
        if let point { return .named(point) }
        guard let at else { return .newest }
        guard let time = Instant.milliseconds(at) ?? Instant.duration(at).map({ now.timestamp - $0 }) else {
            throw ValidationError("--at \(at) is no time", hint: "For example --at 2026-12-24T18:00Z, or --at 2h.")
        }
        return .at(time)
    }
}
