import Foundation
import MartletSchemaCore
import Testing

@testable import MartletProtobufSchemas

/// The schema is harmless; the limits are made too small for it.
struct LimitTests {
    private let text = (0..<10_000).map { "message M\($0) { optional M0 a = 1; }" }.joined()

    private func failure(of compiler: Compiler) throws -> SchemaError {
        try #require(throws: SchemaError.self) { try compiler.compile(text, dependencies: []) { $0.count } }
    }

    @Test func processorTimeIsLimitedThoughTheCallerBlocksSignals() throws {
        var (all, before) = (sigset_t(), sigset_t())
        sigfillset(&all)
        pthread_sigmask(SIG_BLOCK, &all, &before)
        defer { pthread_sigmask(SIG_SETMASK, &before, nil) }
        let expected = SchemaError("parsing the schema takes more than 1 ms of processor time")
        #expect(try failure(of: Compiler(cpuMilliseconds: 1)) == expected)
    }

    @Test func waitingTooLongIsTemporary() throws {
        let expected = SchemaError("the Protobuf parser did not respond within 1 ms", isTemporary: true)
        #expect(try failure(of: Compiler(wallMilliseconds: 1)) == expected)
    }

    /// A sanitizer's allocator ends the process in its own way, which gives another message.
    @Test func memoryIsLimited() throws {
        #expect(try failure(of: Compiler(memoryBytes: 1 << 20)).description.contains("memory"))
    }

    @Test func responseIsLimited() {
        #expect(throws: SchemaError("parsing the schema takes more than 20 bytes for the result")) {
            try Compiler(responseBytes: 20).compile("message M {}", dependencies: []) { $0.count }
        }
    }

    @Test func failureToStartIsTemporary() async {
        await #expect(processExitsWith: .success) {
            var none = rlimit()
            setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &none)
            do throws(SchemaError) { _ = try schema("") } catch { _exit(error.isTemporary ? 0 : 1) }
            _exit(1)
        }
    }

    @Test func programsThatIgnoreTheirChildrenCanParse() async {
        await #expect(processExitsWith: .success) {
            signal(SIGCHLD, SIG_IGN)
            _ = try schema("message M {}")
        }
    }
}
