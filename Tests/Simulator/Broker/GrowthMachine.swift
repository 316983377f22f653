import MartletBytes
import MartletEtcdModels
import MartletKafkaMessages
import MartletKafkaProtocol

/// Turns the broker into the first one of a cluster, then into one that is alone, and so on. Takes etcd away now and then.
struct GrowthMachine: ClientMachine {
    enum Purpose {
        case grow, shrink
        /// The outcome says nothing about where the metadata is.
        case other
    }

    static let store = "etcd://etcd:2379/test"
    /// How many pauses etcd stays away at most. The broker has to get on with it.
    private static let longestAbsence = 40

    private let etcd: SimulatedEtcd
    private var generator: SeededGenerator
    private var absence = 0

    init(_ etcd: SimulatedEtcd, seed: UInt64) {
        self.etcd = etcd
        generator = SeededGenerator(seed: seed)
    }

    mutating func next(outstanding: Int, _ model: inout ClusterModel) throws -> ClientRequest<Purpose>? {
        if absence > 0 {
            absence -= 1
            if absence == 0 { etcd.setAway(false) }
        } else if generator.chance(0.03) {
            absence = Int.random(in: 1...GrowthMachine.longestAbsence, using: &generator)
            etcd.setAway(true)
        }
        guard outstanding == 0, generator.chance(0.3) else { return nil }
        // Where the metadata is after a request without a response is not known.
        let shrinks = generator.chance(model.hasGrown ? 0.9 : 0.2)
        var change = IncrementalAlterConfigsRequest.AlterableConfig()
        change.name = "martlet.metadata.store"
        if shrinks { change.configOperation = 1 } else { change.value = GrowthMachine.store }
        var resource = IncrementalAlterConfigsRequest.AlterConfigsResource()
        (resource.resourceType, resource.resourceName, resource.configs) = (4, "1", [change])
        var request = IncrementalAlterConfigsRequest()
        request.resources = [resource]
        request.validateOnly = generator.chance(0.1)
        model.note("the broker is to \(shrinks ? "shrink" : "grow")\(request.validateOnly ? " (a trial)" : "")")
        if request.validateOnly { return try ClientRequest(request, version: 1, .other) }
        let purpose: Purpose = !shrinks ? .grow : model.hasGrown ? .shrink : .other
        if shrinks { model.hasGrown = false }
        return try ClientRequest(request, version: 1, purpose)
    }

    mutating func received(
        _ body: UnsafeRawBufferPointer, to request: ClientRequest<Purpose>, _ model: inout ClusterModel
    ) throws {
        var cursor = ByteCursor(body)
        let row = try IncrementalAlterConfigsResponse(from: &cursor, version: request.version).responses.first
        model.note("\(request.purpose): \(row?.errorMessage ?? "done")")
        guard row?.errorCode == ErrorCode.none else { return }
        switch request.purpose {
        case .grow: model.hasGrown = true
        case .shrink: model.hasShrunk = true
        case .other: break
        }
    }

    /// The next start may need etcd.
    mutating func lost(_ purposes: [Purpose], _ model: inout ClusterModel) {
        absence = 0
        etcd.setAway(false)
    }
}
