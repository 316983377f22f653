import MartletBytes

extension Client {
    /// Requests the log start offsets and high watermarks. Fails if one of them is missing.
    ///
    /// - Parameter isolationLevel: with `readCommitted` the ends are the last stable offsets.
    public func bounds(
        of partitions: [TopicPartition], isolationLevel: IsolationLevel = .readUncommitted,
        completion: @escaping (Result<[TopicPartition: Range<Int64>], ClientError>) -> Void
    ) {
        func all(_ position: StartPosition) -> [TopicPartition: StartPosition] {
            Dictionary(partitions.map { ($0, position) }) { first, _ in first }
        }
        listOffsets(all(.earliest)) { [weak self] starts in
            for case .failure(let error) in starts.values { return completion(.failure(error)) }
            self?.listOffsets(all(.latest), isolationLevel: isolationLevel) { ends in
                completion(
                    Result { () throws(ClientError) in
                        var bounds: [TopicPartition: Range<Int64>] = [:]
                        for partition in partitions {
                            guard let start = try starts[partition]?.get().offset,
                                let end = try ends[partition]?.get().offset, start >= 0, end >= 0
                            else { throw .leftOut("the offsets of \(partition)") }
                            bounds[partition] = min(start, end)..<end
                        }
                        return bounds
                    })
            }
        }
    }
}
