import MartletArgumentParsing
import MartletCommandSession
import MartletMetadata
import MartletPlainText
import MartletRemoteStorage
import MartletTextFormats

struct RemotePointsCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "points", abstract: "List the stores at a URL, and their restore points",
            discussion: """
                Each cluster has a store of its own, and so has each cluster that was restored. Without --all, a row shows \
                a store with its oldest and newest complete point. A store cannot be removed while it is pinned by one \
                that was restored from it. No broker is needed.
                """,
            examples: [
                Example("list the stores", "martlet remote points s3://backups/production"),
                Example("list every restore point", "martlet remote points s3://backups/production --all"),
                Example(
                    "see which points have a topic", "martlet remote points s3://backups/production --topic orders"),
            ], seeAlso: ["martlet remote restore", "martlet remote verify"])
    }

    @Flag(help: "List every point, including the expired ones that a copy of the store has kept.")
    var all = false
    @Option(
        valueName: "NAME",
        help: "Show which complete points have this topic, with a row for each topic that has had the name.")
    var topic: String?
    @OptionGroup var options: StoreOptions
    @OptionGroup var output: OutputOptions

    func validate() throws {
        guard topic == nil || !all else { throw ValidationError("--topic and --all exclude each other") }
    }

    func run() throws {
        let session = try BucketSession(options)
        if let topic {
            let points = try TopicPoints(of: topic, session: session)
            return try Terminal.current().write(output.json ? points.jsonLines : points.table)
        }
        let stores = try session.listStores().map { identity in
            let points: PointList = try session.run { $0.listPoints(of: identity.id, completion: $1) }
            let borrowers: [StoreID] = try session.run { $0.listBorrowers(of: identity.id, completion: $1) }
            return Store(
                identity: identity, points: points.retained, expiredPoints: points.expired,
                pinnedBy: borrowers.map(\.description).sorted())
        }
        let text = output.json ? stores.map { "\($0.json)\n" }.joined() : all ? pointTable(stores) : storeTable(stores)
        let status = Terminal.current().show(text)
        guard status == .success else { throw status }
    }

    private struct Store {
        let identity: StoreIdentity
        let points: [PointName]
        let expiredPoints: [PointName]
        /// The stores that were restored from this one, and still need its objects.
        let pinnedBy: [String]

        var json: JSON {
            let row = { (point: PointName) in
                JSON(members: [
                    "name": .string("\(point)"), "time": .integer(point.time), "isComplete": .bool(point.isComplete),
                ])
            }
            return JSON(members: [
                "store": .string("\(identity.id)"),
                "clusterId": identity.clusterID.isEmpty ? .null : .string(identity.clusterID),
                "restoredFrom": identity.lender.map { .string("\($0)") } ?? .null,
                "pinnedBy": .array(pinnedBy.map(JSON.string)), "points": .array(points.map(row)),
                "expiredPoints": .array(expiredPoints.map(row)),
            ])
        }
    }

    private func storeTable(_ stores: [Store]) -> String {
        var table = TextTable(["store", "origin", "points", "oldest complete", "newest complete", "pinned by"])
        for store in stores {
            let identity = store.identity
            let complete = store.points.filter(\.isComplete)
            let cluster = identity.clusterID.isEmpty ? "unknown" : "cluster \(identity.clusterID)"
            table.append([
                "\(identity.id)", identity.lender.map { "restored from \($0)" } ?? cluster,
                "\(store.points.count)", complete.first.map { Instant.text($0.time) } ?? "-",
                complete.last.map { Instant.text($0.time) } ?? "-",
                store.pinnedBy.isEmpty ? "-" : store.pinnedBy.joined(separator: ", "),
            ])
        }
        return table.text
    }

    private func pointTable(_ stores: [Store]) -> String {
        var table = TextTable(["store", "time", "kind", "point"])
        for store in stores {
            for (index, point) in (store.expiredPoints + store.points).enumerated() {
                var kind = point.isComplete ? "complete" : "partial"
                if index < store.expiredPoints.count { kind += ", expired" }
                table.append(["\(store.identity.id)", Instant.text(point.time), kind, "\(point)"])
            }
        }
        return table.text
    }
}
