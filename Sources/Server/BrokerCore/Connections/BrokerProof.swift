import MartletBytes
import MartletCryptography
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletMetadata

/// How a broker shows another that it is no client, even without logins: it names the incarnation id of that other broker.
///
/// The id is random, and only the metadata has it. It is the id of the receiver, and not that of the sender. So a broker can prove
/// itself before it has registered, and also to one whose metadata is out of date.
enum BrokerProof {
    /// An ApiVersions request of a broker is far smaller.
    private static let largestRequestBytes = 1 << 10

    static func text(for incarnation: UUID) -> String {
        "\(String(incarnation.high, radix: 16)).\(String(incarnation.low, radix: 16))"
    }

    /// Whether a request is an ApiVersions with the proof for this incarnation.
    ///
    /// - Parameter rest: stands after the header fields that all versions have.
    static func isGiven(in head: RequestHead, rest: ByteCursor, for incarnation: UUID) -> Bool {
        guard head.apiKey == ApiKey.apiVersions.rawValue, rest.remaining <= largestRequestBytes else { return false }
        var cursor = rest
        do {
            try cursor.skipTaggedFields()
            let request = try ApiVersionsRequest(from: &cursor, version: head.version)
            let software = ClientSoftware(name: request.clientSoftwareName, versionField: request.clientSoftwareVersion)
            guard let proof = software.proof else { return false }
            return Array(proof.utf8).equalsInConstantTime(Array(text(for: incarnation).utf8))
        } catch {
            return false
        }
    }
}

extension FormatLevel {
    /// Whether every broker sends a `BrokerProof`.
    var hasBrokerProofs: Bool { self >= .eight }
}
