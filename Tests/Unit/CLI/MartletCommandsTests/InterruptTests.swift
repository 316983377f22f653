import Foundation
import Glibc
import Testing

/// Ctrl-C while a command waits for a broker.
@Suite struct InterruptTests {
    /// The command has a connection to a broker that never responds.
    @Test func aCommandEndsWithoutAnError() throws {
        let listener = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
        defer { close(listener) }
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_addr.s_addr = in_addr_t(0x7F00_0001).bigEndian
        var size = socklen_t(MemoryLayout<sockaddr_in>.size)
        let isOpen = withUnsafeMutablePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                bind(listener, $0, size) == 0 && listen(listener, 1) == 0 && getsockname(listener, $0, &size) == 0
            }
        }
        try #require(isOpen)
        let running = try Program.start(
            ["cluster", "brokers", "--bootstrap", "127.0.0.1:\(UInt16(bigEndian: address.sin_port))"])
        let connection = accept(listener, nil, nil)
        defer { close(connection) }
        var byte: UInt8 = 0
        #expect(recv(connection, &byte, 1, 0) == 1)
        kill(running.process.processIdentifier, SIGINT)
        let outcome = running.wait()
        #expect(outcome.status == 130)
        #expect(outcome.errors == "")
    }
}
