import MartletBytes
import MartletController
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions

/// ApiVersions, versions 0 to 5; the response's header always has version 0. Version 3 added flexible encoding, the
/// client's software and the features; 4 features whose lowest level is 0, which older clients cannot read; 5 the
/// cluster and the broker that the client expects (KIP-1242).
enum ApiVersionsHandler {
    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(ApiVersionsRequest.self)
        if let error = error(in: body, context) {
            context.respond(ApiVersionsResponse(errorCode: error))
            return
        }
        let software = ClientSoftware(name: body.clientSoftwareName, versionField: body.clientSoftwareVersion)
        context.session.usage.software = context.version >= 3 ? software : nil
        let dispatch = context.shard.dispatch
        let isMartlet = software.isMartlet
        let apis = isMartlet ? dispatch.advertisedApis : dispatch.advertisedKafkaApis
        var response = ApiVersionsResponse(apiKeys: apis)
        if context.version >= 3 { addFeatures(of: context.image, to: &response, version: context.version) }
        if !isMartlet {
            response.supportedFeatures.removeAll { $0.name == FormatLevel.feature.name }
            response.finalizedFeatures.removeAll { $0.name == FormatLevel.feature.name }
        }
        context.respond(response)
    }

    /// The error for a request that is invalid, or meant for another broker; nil for any other.
    private static func error(in body: ApiVersionsRequest, _ context: RequestContext) -> ErrorCode? {
        guard context.version >= 3 else { return nil }
        guard isValidSoftware(body.clientSoftwareName), isValidSoftware(body.clientSoftwareVersion) else {
            return .invalidRequest
        }
        // A client names both the cluster and the broker, or neither.
        let namesBroker = body.nodeId != -1
        guard let cluster = body.clusterId else { return namesBroker ? .invalidRequest : nil }
        guard namesBroker else { return .invalidRequest }
        let isThisBroker = cluster == context.view.clusterID && body.nodeId == context.topics.nodeID.rawValue
        return isThisBroker ? nil : .rebootstrapRequired
    }

    /// Responds to a request of a version that is not served. The response has version 0, which every client can read,
    /// and names the versions that are served.
    static func refuse(_ head: RequestHead, session: ClientSession, dispatch: DispatchTable) {
        let apis = dispatch.advertisedKafkaApis.filter { $0.apiKey == ApiKey.apiVersions.rawValue }
        let response = ApiVersionsResponse(errorCode: .unsupportedVersion, apiKeys: apis)
        session.respond(to: Reply(key: .apiVersions, version: 0, correlationID: head.correlationID), with: response)
    }

    private static func addFeatures(of image: ClusterImage, to response: inout ApiVersionsResponse, version: Int16) {
        for feature in FinalizedFeatures.supported where version >= 4 || feature.minimum > 0 {
            response.supportedFeatures.append(
                .init(name: feature.name, minVersion: feature.minimum, maxVersion: feature.maximum))
        }
        response.finalizedFeaturesEpoch = image.position.offset
        for (name, level) in image.featureLevels.sorted(by: { $0.key < $1.key }) {
            response.finalizedFeatures.append(.init(name: name, maxVersionLevel: level, minVersionLevel: level))
        }
    }

    /// Whether a name or version matches `[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?` (KIP-511).
    private static func isValidSoftware(_ text: String) -> Bool {
        let bytes = Array(text.utf8)
        func isAlphanumeric(_ byte: UInt8) -> Bool {
            (0x30...0x39).contains(byte) || (0x41...0x5A).contains(byte) || (0x61...0x7A).contains(byte)
        }
        guard let first = bytes.first, let last = bytes.last, isAlphanumeric(first), isAlphanumeric(last) else {
            return false
        }
        return bytes.allSatisfy { isAlphanumeric($0) || $0 == UInt8(ascii: "-") || $0 == UInt8(ascii: ".") }
    }
}
