import MartletBytes
import MartletKafkaConnections
import MartletKafkaProtocol

/// The check of KIP-1242 for a link that agrees on no versions, and so is no `BrokerConnection`.
extension BrokerIdentity {
    /// Writes an ApiVersions request that any other broker refuses, with its length.
    func writeCheck(clientID: String, into writer: inout ByteWriter) {
        let software = ClientSoftware(proof: proof)
        let request = ApiVersionsRequest(
            clientSoftwareName: software.name, clientSoftwareVersion: software.versionField, clusterId: clusterID,
            nodeId: nodeID)
        do throws(EncodeError) {
            writer.write(try request.frame(version: 5, correlationId: 0, clientId: clientID).finish().all)
        } catch {
            preconditionFailure("ApiVersions can be written: \(error)")
        }
    }

    /// Whether the response to that request has come from another broker.
    static func isMismatch(response: UnsafeRawBufferPointer) -> Bool {
        var cursor = ByteCursor(response)
        guard (try? ResponseHeader(from: &cursor, headerVersion: 0)) != nil else { return false }
        return (try? cursor.int16()) == ErrorCode.rebootstrapRequired.rawValue
    }
}
