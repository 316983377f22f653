import MartletBytes
import MartletClocks
import MartletMetadata

/// Sends transactions that may be carried out more than once, and repeats them until etcd responds.
final class RepeatingClient {
    private static let backoff = Backoff(initial: .milliseconds(20), maximum: .seconds(1))

    let etcd: any EtcdClient
    let timers: any EtcdTimers
    /// The largest value that is stored, in bytes.
    let partSize: Int
    /// No request is repeated, and no callback runs, after this is set.
    var isClosed = false
    /// Gets each new reason while etcd refuses requests or leaves them without a response, and nil when it responds again.
    var onAvailability: (_ problem: EtcdError?) -> Void = { _ in }
    private(set) var problem: EtcdError?
    private var random: any RandomNumberGenerator

    init(_ etcd: any EtcdClient, timers: any EtcdTimers, random: any RandomNumberGenerator, partSize: Int) {
        self.partSize = partSize
        self.etcd = etcd
        self.timers = timers
        self.random = random
    }

    func makeID() -> ProposalID { ProposalID(.random(using: &random)) }

    /// - Parameters:
    ///   - attempts: how often the transaction is sent at most.
    ///   - completion: gets the last error if no attempt has succeeded, and `tooLarge` at once.
    func run(
        _ transaction: EtcdTransaction, attempts: Int = .max,
        completion: @escaping (Result<EtcdResponse, EtcdError>) -> Void
    ) {
        send(transaction, attempt: 1, of: attempts, completion)
    }

    /// A random time of at most `longest` milliseconds, and at least half of it, so that brokers do not repeat their
    /// requests at the same moment.
    func spread(_ longest: Int64) -> Int64 { Int64.random(in: longest / 2...longest, using: &random) }

    private func send(
        _ transaction: EtcdTransaction, attempt: Int, of attempts: Int,
        _ completion: @escaping (Result<EtcdResponse, EtcdError>) -> Void
    ) {
        etcd.run(transaction) { [self] result in
            guard !isClosed else { return }
            guard case .failure(let error) = result else {
                report(nil)
                return completion(result)
            }
            if case .tooLarge = error { return completion(result) }
            report(error)
            guard attempt < attempts else { return completion(result) }
            let wait = RepeatingClient.backoff.wait(afterFailures: attempt)
            timers.schedule(afterMilliseconds: spread(wait.milliseconds)) { [self] in
                guard !isClosed else { return }
                send(transaction, attempt: attempt + 1, of: attempts, completion)
            }
        }
    }

    private func report(_ error: EtcdError?) {
        let hasChanged = error != problem
        problem = error
        if hasChanged { onAvailability(error) }
    }
}

extension RepeatingClient {
    /// Stores bytes in parts. `completion` gets the error if not all of them could be stored.
    func store(
        _ bytes: [UInt8], as parts: StoredParts, under prefix: String, from index: Int = 0,
        completion: @escaping (EtcdError?) -> Void
    ) {
        guard index < parts.count else { return completion(nil) }
        let part = Array(bytes.dropFirst(index * partSize).prefix(partSize))
        run(EtcdTransaction([.put(key: parts.key(index, under: prefix), value: part)]), attempts: 8) { [self] result in
            if case .failure(let error) = result { return completion(error) }
            store(bytes, as: parts, under: prefix, from: index + 1, completion: completion)
        }
    }

    /// Reads what `store` has stored. `completion` gets nil if a part is missing or damaged.
    func read(
        _ parts: StoredParts, under prefix: String, after found: [[UInt8]] = [],
        completion: @escaping ([UInt8]?) -> Void
    ) {
        guard found.count < parts.count else {
            let bytes = found.reduce(into: []) { $0 += $1 }
            return completion(parts.matches(bytes) ? bytes : nil)
        }
        run(EtcdTransaction([.read(EtcdKeys(parts.key(found.count, under: prefix)))])) { [self] result in
            guard case .success(let response) = result, let part = response.reads.first?.first else {
                return completion(nil)
            }
            read(parts, under: prefix, after: found + [part.value], completion: completion)
        }
    }
}
