import MartletKafkaProtocol

/// The APIs that need no service. Each has a file of its own in this folder.
enum CoreApis {
    static func all() -> [ServedApi] {
        [
            ServedApi(.produce, ProduceHandler.handle),
            ServedApi(.fetch, FetchHandler.handle),
            ServedApi(.listOffsets, ListOffsetsHandler.handle),
            ServedApi(.metadata, MetadataHandler.handle),
            ServedApi(.findCoordinator, FindCoordinatorHandler.handle),
            ServedApi(.saslHandshake, SaslHandshakeHandler.handle),
            ServedApi(.apiVersions, ApiVersionsHandler.handle, refuse: ApiVersionsHandler.refuse),
            ServedApi(.deleteRecords, DeleteRecordsHandler.handle),
            ServedApi(.offsetForLeaderEpoch, OffsetForLeaderEpochHandler.handle),
            ServedApi(.alterReplicaLogDirs, AlterReplicaLogDirsHandler.handle),
            ServedApi(.describeLogDirs, DescribeLogDirsHandler.handle),
            ServedApi(.saslAuthenticate, SaslAuthenticateHandler.handle),
            ServedApi(.describeCluster, DescribeClusterHandler.handle),
            ServedApi(.describeProducers, DescribeProducersHandler.handle),
            ServedApi(.describeTopicPartitions, DescribeTopicPartitionsHandler.handle),
        ]
    }
}
