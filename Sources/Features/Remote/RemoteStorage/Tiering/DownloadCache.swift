import MartletCollections
import MartletMetadata

/// Keeps the decoded parts of objects that were read last. Objects never change, so nothing here becomes wrong.
final class DownloadCache<Value> {
    typealias Download = (ObjectRange, @escaping RemoteCompletion<Value>) -> Void

    private let capacity: Int
    private let sizeOfValue: (Value) -> Int
    private let download: Download
    private var values: [ObjectRange: Value] = [:]
    /// The keys of `values`, the oldest first.
    private var order = Deque<(location: ObjectRange, size: Int)>()
    private var size = 0
    /// Those who ask for the same part at the same time share one request.
    private var waiting: [ObjectRange: [RemoteCompletion<Value>]] = [:]

    /// - Parameter capacity: in bytes, as `size` estimates them.
    init(capacity: Int, size: @escaping (Value) -> Int, download: @escaping Download) {
        sizeOfValue = size
        self.capacity = capacity
        self.download = download
    }

    func get(_ location: ObjectRange, completion: @escaping RemoteCompletion<Value>) {
        if let value = values[location] { return completion(.success(value)) }
        let isFirst = waiting[location] == nil
        waiting[location, default: []].append(completion)
        guard isFirst else { return }
        download(location) { [self] result in
            if case .success(let value) = result { insert(value, at: location) }
            for completion in waiting.removeValue(forKey: location) ?? [] { completion(result) }
        }
    }

    private func insert(_ value: Value, at location: ObjectRange) {
        values[location] = value
        let valueSize = sizeOfValue(value)
        order.append((location, valueSize))
        size += valueSize
        while size > capacity, let oldest = order.popFirst() {
            values[oldest.location] = nil
            size -= oldest.size
        }
    }
}
