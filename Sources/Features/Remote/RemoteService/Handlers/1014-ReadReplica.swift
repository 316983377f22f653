import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletRemoteStorage
import MartletRuntime

/// ReadReplica, version 0: Martlet's own API, by which a broker reads the disk of another broker's replica.
enum ReadReplicaHandler {
    static func handle(_ context: RequestContext, service: RemoteStorageService) throws {
        if let denial = context.denial(of: .clusterAction, on: .cluster) {
            return context.respond(ReadReplicaResponse(denial))
        }
        let request = try context.decode(ReadReplicaRequest.self)
        let key = TopicIDPartition(topicID: request.topicId, partition: request.partition)
        guard service.view.image.topics[key] != nil, request.startOffset >= 0, request.startOffset <= request.endOffset
        else {
            return context.respond(
                ReadReplicaResponse(ControllerError(.invalidRequest, "it does not know these records")))
        }
        let offsets = request.startOffset..<request.endOffset
        let respond: (ReadReplicaResponse) -> Void = context.respondLater()
        service.peers.call(service.view.context.partitions.owner(of: key.topicID, key.partition)) { owner, reply in
            owner.readDisk(of: key, offsets: offsets, completion: reply)
        } completion: { (result: Result<ReplicaRecords, RemoteError>) in
            switch result {
            case .success(let records): respond(ReadReplicaResponse(records: records))
            case .failure(let error): respond(ReadReplicaResponse(ControllerError(.kafkaStorageError, "\(error)")))
            }
        }
    }
}
