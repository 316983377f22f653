import MartletRuntime
import Synchronization
import Testing

@Suite struct HostResolverTests {
    /// A name service whose responses the test gives, one for each lookup.
    private final class NameService: Sendable {
        let lookupCount = Mutex(0)
        private let responses = Mutex<[Rendezvous<HostResolver.Resolution>]>([])

        /// Makes a later lookup wait for what is put into the result.
        func expectLookup() throws -> Rendezvous<HostResolver.Resolution> {
            let response = try Rendezvous<HostResolver.Resolution>()
            responses.withLock { $0.append(response) }
            return response
        }

        func lookUp(_ host: String) throws(ResolutionError) -> [SocketAddress] {
            lookupCount.withLock { $0 += 1 }
            let response = responses.withLock { $0.isEmpty ? nil : $0.removeFirst() }
            guard let resolution = response?.wait() else {
                throw .init(name: host, reason: "unexpected", isTemporary: false)
            }
            return try resolution.get()
        }
    }

    private let service = NameService()
    private let resolver: HostResolver

    init() { resolver = HostResolver(lookUp: service.lookUp) }

    private func found(_ address: String) throws -> HostResolver.Resolution {
        .success([try #require(SocketAddress(address, port: 0))])
    }

    private func failed(isTemporary: Bool) -> HostResolver.Resolution {
        .failure(ResolutionError(name: "broker", reason: "failed", isTemporary: isTemporary))
    }

    /// Resolves a name on an event loop of its own. Returns the first address, or nil after a failure.
    private func resolve(meanwhile: (EventLoop) -> Void = { _ in }) throws -> String? {
        var address: String?
        try EventLoop.run { loop in
            resolver.resolve(HostPort(host: "broker", port: 9092), on: loop) { resolution in
                address = try? resolution.get().first?.description
                loop.stop()
            }
            meanwhile(loop)
        }
        return address
    }

    /// As `resolve`, for a lookup that has this response.
    private func resolve(with response: HostResolver.Resolution) throws -> String? {
        try service.expectLookup().put(response)
        return try resolve()
    }

    /// A busy machine may take so long for a lookup that the last addresses are given first.
    private func resolveUntil(_ wanted: String?, with response: HostResolver.Resolution) throws {
        let isReached = try (0..<100).contains { _ in try resolve(with: response) == wanted }
        #expect(isReached)
    }

    @Test func theFirstLookupIsAwaitedHoweverSlow() throws {
        let lookup = try service.expectLookup()
        let response = try found("10.0.0.1")
        let address = try resolve { loop in loop.schedule(after: .milliseconds(500)) { lookup.put(response) } }
        #expect(address == "10.0.0.1:9092")
    }

    @Test func duringASlowLookupTheLastAddressesAreGivenAndNoOtherLookupStarts() throws {
        #expect(try resolve(with: found("10.0.0.1")) == "10.0.0.1:9092")
        let slow = try service.expectLookup()
        for _ in 0..<3 { #expect(try resolve() == "10.0.0.1:9092") }
        #expect(service.lookupCount.withLock { $0 } <= 2)
        slow.put(try found("10.0.0.2"))
    }

    @Test func aNewAddressReplacesTheLastOne() throws {
        #expect(try resolve(with: found("10.0.0.1")) == "10.0.0.1:9092")
        try resolveUntil("10.0.0.2:9092", with: found("10.0.0.2"))
    }

    @Test func addressesOutliveTheNameServersButNotTheName() throws {
        #expect(try resolve(with: found("10.0.0.1")) == "10.0.0.1:9092")
        #expect(try resolve(with: failed(isTemporary: true)) == "10.0.0.1:9092")
        try resolveUntil(nil, with: failed(isTemporary: false))
        #expect(try resolve(with: failed(isTemporary: true)) == nil)
    }
}
