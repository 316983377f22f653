import Foundation
import MartletBucketModels
import MartletFiles
import MartletModelSupport
import MartletObjectStorage
import MartletRuntime
import MartletTestSupport
import Testing

@testable import MartletObjectStoreGateway

/// The same story for every implementation, so that the simulator's model is known to match the real ones.
@Suite struct ObjectStoreContractTests {
    @Test func model() {
        let clock = ModelClock()
        var isFinished = false
        ContractStory(store: BucketModel(clock: clock, seed: TestSettings.seed)).run { isFinished = true }
        clock.advance(by: 3_600_000)
        #expect(isFinished)
    }

    @Test func directory() throws {
        try withTemporaryFolder { folder in
            try runOnEventLoop { eventLoop, pool, done in
                let store = DirectoryStore(path: folder, eventLoop: eventLoop, pool: pool)
                store.bucket.pageSize = 2
                ContractStory(store: store).run(completion: done)
            }
        }
    }

    @Test func aLinkToNothingIsNoEmptyFolder() throws {
        try withTemporaryFolder { folder in
            try FileManager.default.createDirectory(atPath: "\(folder)/data", withIntermediateDirectories: false)
            try FileManager.default.createSymbolicLink(atPath: "\(folder)/data/1", withDestinationPath: "gone")
            let bucket = DirectoryBucket(fileSystem: RealFileSystem(), root: folder)
            let broken = ObjectStoreError.unavailable(
                "cannot follow the link \(folder)/data/1: No such file or directory")
            #expect(throws: broken) { try bucket.listPage(below: ObjectKey("data"), continuation: nil) }
            #expect(throws: broken) { try bucket.listPage(below: ObjectKey("data/1/b"), continuation: nil) }
            #expect(throws: broken) { try bucket.get(ObjectKey("data/1/a"), range: nil) }
            #expect(throws: broken) { try bucket.delete(ObjectKey("data/1/a")) }
        }
    }

    @Test(.needs(.python), .needs(.s3Server)) func versityGW() throws { try runStory(onServer: "versity") }

    @Test(.nightly, .needs(.python), .needs(.seaweedFS)) func seaweedFS() throws { try runStory(onServer: "seaweedfs") }

    @Test(.needs(.python), .needs(.s3Server)) func aRefusedKeyIsReadFromItsFileAgain() throws {
        try withTemporaryFolder { folder in
            let file = "\(folder)/credentials"
            func write(secret: String) {
                let profile = "[default]\naws_access_key_id = test\naws_secret_access_key = \(secret)\n"
                #expect(FileManager.default.createFile(atPath: file, contents: Data(profile.utf8)))
            }

            write(secret: "retired")
            try withStore(onServer: "versity", variables: ["AWS_SHARED_CREDENTIALS_FILE": file]) { store, done in
                store.get(ObjectKey("absent"), range: nil) { refused in
                    #expect("\(refused)".contains("SignatureDoesNotMatch"))
                    write(secret: "testsecret")
                    store.get(ObjectKey("absent"), range: nil) { accepted in
                        #expect(accepted == .failure(.noSuchObject))
                        done()
                    }
                }
            }
        }
    }

    private func runStory(onServer name: String) throws {
        let variables = ["AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": "testsecret"]
        try withStore(onServer: name, variables: variables) { store, done in
            store.bucket.pageSize = 2
            ContractStory(store: store).run(completion: done)
        }
    }

    /// Starts a server of `Tests/testkit/object_stores.py`, and runs `body` until it calls `done`.
    private func withStore(
        onServer name: String, variables: [String: String], body: (S3Store, _ done: @escaping () -> Void) -> Void
    ) throws {
        let input = Pipe()
        let output = Pipe()
        let launcher = Process()
        launcher.executableURL = URL(filePath: try ExternalPath.python.path())
        launcher.arguments = ["-B", "-m", "testkit.object_stores", name]
        launcher.currentDirectoryURL = packageFolder.appending(path: "Tests")
        launcher.standardInput = input
        launcher.standardOutput = output
        try launcher.run()
        defer {
            try? input.fileHandleForWriting.close()
            launcher.waitUntilExit()
        }
        let line = String(decoding: output.fileHandleForReading.availableData, as: UTF8.self)
        var options = S3Options()
        options.endpoint = line.trimmingCharacters(in: .newlines)
        let location = try s3Location("s3://backups/env=prod")
        let aws = try awsConfiguration(variables)
        try runOnEventLoop { eventLoop, pool, done in
            body(try S3Store(location: location, options: options, aws: aws, eventLoop: eventLoop, pool: pool), done)
        }
    }

    private func runOnEventLoop(body: (EventLoop, BlockingPool, _ done: @escaping () -> Void) throws -> Void) throws {
        let pool = try BlockingPool(name: "store")
        try EventLoop.run { eventLoop in
            eventLoop.schedule(after: .seconds(120)) {
                Issue.record("the store does not respond")
                eventLoop.stop()
            }
            do {
                try body(eventLoop, pool, eventLoop.stop)
            } catch {
                Issue.record(error)
                eventLoop.stop()
            }
        }
    }

    private func withTemporaryFolder(body: (_ path: String) throws -> Void) throws {
        let folder = URL.temporaryDirectory.appending(
            path: "martlet-store-\(ProcessInfo.processInfo.globallyUniqueString)")
        let marker = folder.appending(path: DirectoryStore.marker)
        try FileManager.default.createDirectory(at: marker, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        try body(folder.path)
    }
}

/// Operations on an empty store, one after the other, each with its expected result.
private final class ContractStory {
    private typealias Step = (_ next: @escaping () -> Void) -> Void

    private let store: any ObjectStore
    private var steps: [Step] = []

    init(store: any ObjectStore) {
        self.store = store
        let small = Array("0123456789".utf8)
        // 16 MiB, in which a block of a prime length repeats, so that a shifted range differs.
        let block = (0..<4_099).map { UInt8(truncatingIfNeeded: $0 ^ $0 >> 8) }
        var large: [UInt8] = []
        while large.count < 16 << 20 { large += block }
        let neighbours = [
            "data/1/a", "data/1/b/c", "data/1/b/d", "data/1/b-2", "data/1/e", "data/10/a", "data/1-dlq/a",
        ]

        list(below: "data", expecting: [])
        get("data/1/a", expecting: .failure(.noSuchObject))
        delete("data/1/a")
        for key in neighbours { put(small, at: key) }
        list(below: "data", expecting: neighbours, size: small.count)
        list(below: "data/1", expecting: Array(neighbours.prefix(5)), size: small.count)
        list(below: "data/1/a", expecting: [])
        get("data/1/a", expecting: .success(small))
        get("data/1/a", range: 0..<10, expecting: .success(small))
        get("data/1/a", range: 9..<10, expecting: .success(Array(small.suffix(1))))
        get("data/1/a", range: 9..<11, expecting: .failure(.rangeNotSatisfiable))
        get("data/1/a", range: 10..<11, expecting: .failure(.rangeNotSatisfiable))
        get("data/1/f", range: 0..<1, expecting: .failure(.noSuchObject))
        delete("data/1/a")
        get("data/1/a", expecting: .failure(.noSuchObject))
        list(below: "data", expecting: Array(neighbours.dropFirst()), size: small.count)
        put([], at: "empty")
        get("empty", expecting: .success([]))
        put(large, at: "large")
        get("large", expecting: .success(large))
        get("large", range: 4_194_000..<4_195_000, expecting: .success(Array(large[4_194_000..<4_195_000])))
    }

    func run(completion: @escaping () -> Void) {
        guard !steps.isEmpty else { return completion() }
        steps.removeFirst()({ self.run(completion: completion) })
    }

    private func put(_ bytes: [UInt8], at key: String) {
        steps.append { [store] next in
            store.put(bytes, at: ObjectKey(key)) { result in
                #expect(throws: Never.self, "put \(key)") { try result.get() }
                next()
            }
        }
    }

    private func get(_ key: String, range: Range<Int>? = nil, expecting expected: ObjectStoreResult<[UInt8]>) {
        steps.append { [store] next in
            store.get(ObjectKey(key), range: range) { result in
                // Data compares quickly also without optimization, and a failure prints only its length.
                let found = result.map { Data($0) }
                #expect(found == expected.map { Data($0) }, "get \(key), range \(String(describing: range))")
                next()
            }
        }
    }

    private func list(below prefix: String, expecting keys: [String], size: Int = 0) {
        let expected = keys.sorted().map { ListedObject(key: ObjectKey($0), size: size) }
        steps.append { [store] next in
            store.list(below: ObjectKey(prefix)) { result in
                let sorted = result.map { $0.sorted { $0.key.description < $1.key.description } }
                let withoutTimes = sorted.map { objects in objects.map { ListedObject(key: $0.key, size: $0.size) } }
                #expect(withoutTimes == .success(expected), "list \(prefix)")
                // The model has no wall clock.
                if case .success(let objects) = result, !(store is BucketModel) {
                    let anHourAgo = Int64(Date().timeIntervalSince1970 - 3_600) * 1_000
                    #expect(objects.allSatisfy { ($0.lastModified ?? 0) > anHourAgo }, "list \(prefix)")
                }
                next()
            }
        }
    }

    private func delete(_ key: String) {
        steps.append { [store] next in
            store.delete(ObjectKey(key)) { result in
                #expect(throws: Never.self, "delete \(key)") { try result.get() }
                next()
            }
        }
    }
}
