import MartletBytes
import MartletEtcdStore
import MartletHTTPClient
import MartletMetadata

@testable import MartletEtcdGateway
@testable import MartletEtcdStore

/// The responses of etcd's gateway, and the values of the metadata log in it.
enum EtcdResponses {
    static func run(_ input: inout FuzzInput) {
        let choice = input.byte()
        let bytes = [UInt8](input.rest)
        switch choice % 3 {
        case 0: runResponse(HTTPClientResponse(status: choice.bit(7) ? 200 : 503, body: bytes))
        case 1: if case .puts(let values)? = GatewayResponse.report(bytes) { read(values) }
        default: read(bytes)
        }
    }

    private static func runResponse(_ result: HTTPClientResponse) {
        guard let json = try? GatewayResponse.json(result) else { return }
        _ = (try? GatewayResponse.status(json), try? GatewayResponse.lease(json))
        guard let response = try? GatewayResponse.response(json) else { return }
        for values in response.reads { read(values) }
        _ = try? LogView(response)
    }

    private static func read(_ values: [EtcdValue]) {
        for value in values { read(value.value) }
    }

    private static func read(_ value: [UInt8]) {
        if let head = try? AppliedEntry(value) { require(head.encoded == value, "a head changed when it was written") }
        if let snapshot = try? StoredSnapshot(value) {
            require(snapshot.encoded == value, "a snapshot's description changed when it was written")
        }
        // The files of a recovery, with the checksums that a fuzzer does not find.
        _ = try? MetadataCopy(StoredFile.encode(MetadataCopy.signature) { $0.write(value) })
        _ = try? BrokerExport(StoredFile.encode(BrokerExport.signature) { $0.write(value) })
        guard let entry = try? StoredEntry(value) else { return }
        let again = requireSuccess("an entry that was written cannot be read") { try StoredEntry(entry.encoded) }
        require(again == entry, "an entry changed when it was written")
        guard case .records(let bytes) = entry.content, let records = try? RecordList.decode(bytes) else { return }
        let copy = requireSuccess("records that were written cannot be read") {
            try RecordList.decode(RecordList.encode(records))
        }
        require(copy == records, "records changed when they were written")
    }
}
