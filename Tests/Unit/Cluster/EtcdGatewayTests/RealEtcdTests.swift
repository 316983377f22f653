import Foundation
import MartletEtcdGateway
import MartletEtcdStore
import MartletHTTPClient
import MartletMetadata
import MartletRealEtcd
import MartletRuntime
import MartletTestSupport
import Testing

/// The metadata log over the gateway of a real etcd, which is killed, restored and protected by a password.
@Suite(.serialized, .enabled(if: !EtcdServer.programs.isEmpty, "there is no etcd")) struct RealEtcdTests {
    private func address(_ server: EtcdServer) throws -> EtcdAddress {
        // Nobody listens on the first endpoint.
        try EtcdAddress("etcd://127.0.0.1:1,127.0.0.1:\(server.port)/test")
    }

    /// The other tests run with each program that there is. This one is listed as skipped if version 3.6 is not among them.
    @Test(.needs(.servers)) func version36IsTested() throws {
        let program = try ExternalPath.servers.path() + "/etcd"
        #expect(EtcdServer.programs.contains(program))
        #expect(try EtcdServer(program).version().hasPrefix("3.6."))
    }

    @Test(arguments: EtcdServer.programs) func threeBrokersShareALog(program: String) throws {
        let server = try EtcdServer(program)
        let address = try address(server)
        try runOnShard { eventLoop, client, done in
            var brokers: [GatewayBroker] = []
            var ready = 0
            var finished = 0
            func begin() {
                ready += 1
                guard ready == 3 else { return }
                for (index, broker) in brokers.enumerated() {
                    broker.store((0..<20).map { "\(index) \($0)" }) {
                        finished += 1
                        if finished == 3 { compare() }
                    }
                }
            }
            func compare() {
                var confirmed = 0
                for broker in brokers {
                    broker.catchUp {
                        #expect(broker.follower.image.position.offset == 59)
                        #expect(broker.follower.failure == nil && broker.stored.count == 20)
                        confirmed += 1
                        if confirmed == 3 { done() }
                    }
                }
            }
            for _ in 0..<3 { brokers.append(GatewayBroker(eventLoop, client, address, caughtUp: begin)) }
        }
    }

    @Test(arguments: EtcdServer.programs) func largeChangesAndSnapshotsAreReadAgain(program: String) throws {
        let server = try EtcdServer(program)
        let address = try address(server)
        let large = String(repeating: "x", count: 2_000_000)
        // Under the address sanitizer on a busy machine, this takes more than a minute.
        try runOnShard(timeoutSeconds: 600) { eventLoop, client, done in
            var writer: GatewayBroker?
            var reader: GatewayBroker?
            writer = GatewayBroker(eventLoop, client, address) {
                guard let writer else { return }
                writer.store(["1", large]) {
                    writer.log.writeSnapshot(of: writer.follower.image, now: 0) { problem in
                        #expect(problem == nil)
                        writer.store(["2", "3"]) {
                            reader = GatewayBroker(eventLoop, client, address) {
                                #expect(reader?.follower.image == writer.follower.image)
                                done()
                            }
                        }
                    }
                }
            }
        }
    }

    @Test(arguments: EtcdServer.programs) func aKilledEtcdGoesOnWhereItWas(program: String) throws {
        let server = try EtcdServer(program)
        let address = try address(server)
        try runOnShard { eventLoop, client, done in
            var broker: GatewayBroker?
            broker = GatewayBroker(eventLoop, client, address) {
                guard let broker else { return }
                broker.store(["1"]) {
                    server.stop()
                    broker.store(["2"]) {
                        #expect(broker.stored == ["1", "2"])
                        #expect(broker.follower.image.position.offset == 1)
                        done()
                    }
                    eventLoop.schedule(after: .milliseconds(300)) {
                        do { try server.start() } catch { Issue.record("\(error)") }
                    }
                }
            }
        }
    }

    @Test(arguments: EtcdServer.programs) func anOlderStateIsNoticed(program: String) throws {
        let server = try EtcdServer(program)
        let address = try address(server)
        let backup = server.folder + ".backup"
        defer { try? FileManager.default.removeItem(atPath: backup) }
        try runOnShard { eventLoop, client, done in
            var broker: GatewayBroker?
            func restore() {
                server.stop()
                do {
                    try FileManager.default.removeItem(atPath: server.folder)
                    try FileManager.default.moveItem(atPath: backup, toPath: server.folder)
                    try server.start()
                } catch { Issue.record("\(error)") }
                awaitProblem()
            }
            func awaitProblem() {
                guard let problem = broker?.log.problem else {
                    eventLoop.schedule(after: .milliseconds(50), awaitProblem)
                    return
                }
                guard case .otherHistory = problem else {
                    Issue.record("\(problem)")
                    return
                }
                #expect(broker?.follower.image.position.offset == 1)
                done()
            }
            broker = GatewayBroker(eventLoop, client, address) {
                broker?.store(["1"]) {
                    server.stop()
                    do {
                        try FileManager.default.copyItem(atPath: server.folder, toPath: backup)
                        try server.start()
                    } catch { Issue.record("\(error)") }
                    broker?.store(["2"], completion: restore)
                }
            }
        }
    }

    @Test(arguments: EtcdServer.programs) func aTokenDoesNotOutliveTheData(program: String) throws {
        let server = try EtcdServer(program)
        // These writes make the first log longer than the second will be.
        for _ in 0..<20 { try server.post("kv/put", #"{"key":"YQ=="}"#) }
        try server.requireLogin()
        var settings = EtcdGateway.Settings(address: try EtcdAddress("etcd://127.0.0.1:\(server.port)/test"))
        settings.user = EtcdUser(name: "root", password: "a \"b\"")
        try runOnShard { [settings] _, client, done in
            let gateway = EtcdGateway(client, settings: settings)
            func read(attempts: Int, then next: @escaping () -> Void) {
                gateway.run(EtcdTransaction([.read(EtcdKeys("a"))])) { result in
                    guard case .failure(let error) = result else { return next() }
                    guard attempts == 1 else { return read(attempts: attempts - 1, then: next) }
                    Issue.record("\(error)")
                    done()
                }
            }
            read(attempts: 8) {
                server.stop()
                do {
                    try FileManager.default.removeItem(atPath: server.folder)
                    try server.start()
                    try server.requireLogin()
                } catch { Issue.record("\(error)") }
                read(attempts: 8, then: done)
            }
        }
    }

    @Test(arguments: EtcdServer.programs) func aUserHasAPassword(program: String) throws {
        let server = try EtcdServer(program)
        try server.requireLogin()
        let address = try address(server)
        try runOnShard { eventLoop, client, done in
            var broker: GatewayBroker?
            broker = GatewayBroker(eventLoop, client, address, user: EtcdUser(name: "root", password: "a \"b\"")) {
                broker?.store(["1"]) {
                    #expect(broker?.stored == ["1"])
                    // A restarted etcd does not know the tokens of before.
                    server.stop()
                    do { try server.start() } catch { Issue.record("\(error)") }
                    broker?.store(["2"]) {
                        #expect(broker?.stored == ["1", "2"])
                        done()
                    }
                }
            }
        }
    }

    @Test(arguments: EtcdServer.programs) func connectionsMayUseTLS(program: String) throws {
        let server = try EtcdServer(program, usesTLS: true)
        let address = try EtcdAddress("etcds://127.0.0.1:\(server.port)/test")
        try runOnShard { eventLoop, client, done in
            let keys = EtcdTransaction([.read(EtcdKeys("a"))])
            var settings = EtcdGateway.Settings(address: address)
            // Reading the system's authorities can take seconds under a sanitizer.
            (settings.timeout, settings.connectTimeout) = (.seconds(60), .seconds(60))
            let stranger = EtcdGateway(client, settings: settings)
            settings.tls.authorities = server.certificate
            let gateway = EtcdGateway(client, settings: settings)
            stranger.run(keys) { result in
                guard case .failure(.tlsRefused(let reason)) = result else {
                    Issue.record("a certificate of nobody is trusted: \(result)")
                    return done()
                }
                #expect(reason.contains("certificate"))
                gateway.run(keys) { result in
                    #expect((try? result.get())?.reads == [[]])
                    done()
                }
            }
        }
    }

    @Test(arguments: EtcdServer.programs) func aLeaseIsRenewedAndEnded(program: String) throws {
        let server = try EtcdServer(program)
        let address = try EtcdAddress("etcd://127.0.0.1:\(server.port)/test")
        try runOnShard { _, client, done in
            let gateway = EtcdGateway(client, settings: .init(address: address))
            func awaitEnd(of lease: Int64) {
                gateway.renewLease(lease) { result in
                    if result == .success(0) { return done() }
                    awaitEnd(of: lease)
                }
            }
            gateway.makeLease(seconds: 60) { result in
                guard let lease = try? result.get() else {
                    Issue.record("there is no lease: \(result)")
                    return done()
                }
                gateway.renewLease(lease) { result in
                    #expect(result == .success(60))
                    gateway.endLease(lease)
                    awaitEnd(of: lease)
                }
            }
        }
    }

    @Test(arguments: EtcdServer.programs) func aKeyEndsWithItsLease(program: String) throws {
        let server = try EtcdServer(program)
        let address = try EtcdAddress("etcd://127.0.0.1:\(server.port)/test")
        try runOnShard { eventLoop, client, done in
            let gateway = EtcdGateway(client, settings: .init(address: address))
            func awaitEnd() {
                gateway.run(EtcdTransaction([.read(EtcdKeys("a"))])) { result in
                    if (try? result.get())?.reads == [[]] { return done() }
                    eventLoop.schedule(after: .milliseconds(50), awaitEnd)
                }
            }
            gateway.makeLease(seconds: 1) { result in
                guard let lease = try? result.get() else {
                    Issue.record("there is no lease: \(result)")
                    return done()
                }
                gateway.run(EtcdTransaction([.put(key: "a", value: [1], lease: lease)])) { result in
                    #expect((try? result.get())?.conditionsHeld == true)
                    awaitEnd()
                }
            }
        }
    }
}
