/// Collects results that arrive one by one, in the order in which they were requested.
///
/// It is inlinable so that other modules specialize it, since one request can have many thousands of rows.
public final class ResultCollector<Value> {
    @usableFromInline var values: [Value?]
    @usableFromInline var outstanding: Int
    @usableFromInline let completion: ([Value]) -> Void

    @inlinable
    public init(count: Int, completion: @escaping ([Value]) -> Void) {
        values = Array(repeating: nil, count: count)
        outstanding = count
        self.completion = completion
        if count == 0 { completion([]) }
    }

    @inlinable
    public func put(_ value: Value, at index: Int) {
        values[index] = value
        outstanding -= 1
        if outstanding == 0 { completion(values.compactMap { $0 }) }
    }
}
