import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletMetadata
import MartletModelSupport
import MartletRuntime
import MartletSchemaRegistry
import MartletServerAdmin

/// The rights and schemas that were made in one site, and what became of them.
///
/// Each one is created once, and removed at most once, in a later life. So a request that takes effect late cannot undo a later one.
struct Catalog {
    private enum State {
        case present(since: Int)
        case removed
        /// A request for it has failed, and may have had its effect.
        case inDoubt
    }

    enum Kind: CaseIterable {
        case right, schema
    }

    private let site: Site
    private var entries: [(kind: Kind, state: State)] = []

    init(of site: Site) { self.site = site }

    private func rule(_ number: Int) -> AclBinding {
        let pattern = ResourcePattern(.topic, Name(site.topics.compacted))
        return AclBinding(.allow, .user("\(site.name)\(number)"), .read, pattern)
    }

    private func subject(_ number: Int) -> String { "\(site.name)\(number)" }

    mutating func add(_ kind: Kind, in life: Int, through member: ClusterMember, _ driver: SimulationDriver) throws {
        let number = entries.count
        entries.append((kind, .inDoubt))
        switch kind {
        case .right:
            try site.client.call { [rule = rule(number)] in $0.client.admin.acls.create([rule], completion: $1) }
        case .schema:
            let schema = #"{\"type\":\"fixed\",\"name\":\"\#(subject(number))\",\"size\":1}"#
            try member.askRegistry("POST", "subjects/\(subject(number))/versions", #"{"schema":"\#(schema)"}"#, driver)
        }
        entries[number].state = .present(since: life)
    }

    /// Removes the oldest one of an earlier life, if there is any.
    mutating func remove(_ kind: Kind, in life: Int, through member: ClusterMember, _ driver: SimulationDriver) throws {
        let oldest = entries.firstIndex {
            if case .present(let since) = $0.state { $0.kind == kind && since < life } else { false }
        }
        guard let number = oldest else { return }
        entries[number].state = .inDoubt
        switch kind {
        case .right:
            try site.client.call { [rule = rule(number)] in $0.client.admin.acls.delete([rule], completion: $1) }
        case .schema: try member.askRegistry("DELETE", "subjects/\(subject(number))", "", driver)
        }
        entries[number].state = .removed
    }

    /// Throws `NotYet` unless a site has exactly those that are present.
    ///
    /// - Parameter holder: this site, or one with a mirror of it, which has the schemas in a context of this site's name.
    func check(in holder: Site, _ driver: SimulationDriver) throws {
        let rules: [AclBinding] = try holder.client.call { $0.client.admin.acls.describe(completion: $1) }
        let context = holder.name == site.name ? "" : ":.\(site.name):"
        let subjects = try holder.members[0].askRegistry("GET", "subjects", query: ["subjectPrefix": ":*:"], "", driver)
        for (number, (kind, state)) in entries.enumerated() {
            let isThere =
                kind == .right ? rules.contains(rule(number)) : subjects.contains("\"\(context)\(subject(number))\"")
            switch state {
            case .present where !isThere: throw NotYet("\(holder.name) lacks the \(kind) \(subject(number))")
            case .removed where isThere: throw NotYet("\(holder.name) has the removed \(kind) \(subject(number))")
            default: break
            }
        }
    }
}

extension ClusterMember {
    /// Sends a request to this broker's registry, as its HTTP server would.
    ///
    /// - Returns: the body of the response.
    /// - Throws: `NotYet` unless it succeeds.
    @discardableResult
    fileprivate func askRegistry(
        _ method: String, _ path: String, query: [String: String] = [:], _ body: String, _ driver: SimulationDriver
    ) throws -> String {
        guard hasStarted, let broker else { throw NotYet("broker \(id) does not run") }
        let request = RegistryRequest(
            method: method, segments: path.split(separator: "/").map(String.init),
            query: query.map { ($0.key, $0.value) }, body: Array(body.utf8))
        let response = Shared<RegistryResponse?>(nil)
        broker.serveRegistry(try RegistryOperation(request)) { result in response.change { $0 = result } }
        _ = try driver.wait(atMost: .seconds(20)) { response.change { $0 != nil } }
        guard let result = response.change({ $0 }) else {
            throw NotYet("the registry of broker \(id) does not respond")
        }
        let text = String(decoding: result.body, as: UTF8.self)
        guard result.isSuccess else { throw NotYet(text) }
        return text
    }
}
