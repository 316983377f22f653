public import MartletBytes

/// The shards of one broker, as one of them reaches the others: by messages that run on the shard that they are sent to. Two
/// messages from one shard to another arrive in the order in which they were sent.
///
/// `Root` is what a shard's messages are given: everything on the shard is reached from it.
public final class ShardMesh<Root: AnyObject> {
    /// Posts a message to one shard.
    public typealias Post = @Sendable (@escaping @Sendable (Root) -> Void) -> Void

    public let index: ShardIndex
    private let loop: EventLoop
    private unowned var root: Root?
    private var shards: [Post] = []

    public init(index: ShardIndex, loop: EventLoop) {
        self.index = index
        self.loop = loop
    }

    /// Sets how each shard is reached, this one included. Call it before the first message.
    public func connect(_ root: Root, _ shards: [Post]) {
        self.root = root
        self.shards = shards
    }

    public var count: Int { shards.count }

    /// One part of every shard.
    public func peers<Part>(_ part: @escaping @Sendable (Root) -> Part) -> Peers<Part> {
        Peers(
            index: index, loop: loop,
            count: { [unowned self] in count },
            own: { [unowned self] in
                guard let root else { preconditionFailure("a shard is connected before it is asked for anything") }
                return part(root)
            },
            sender: { [unowned self] shard in
                let post = shards[shard.rawValue]
                return { message in post { message(part($0)) } }
            })
    }
}

/// The instances of one object that every shard of a broker has.
public struct Peers<Part> {
    /// The shard that these are the peers of.
    public let index: ShardIndex
    fileprivate let loop: EventLoop
    fileprivate let count: () -> Int
    fileprivate let own: () -> Part
    /// What any thread may use to reach the part of one shard.
    public typealias Sender = @Sendable (@escaping @Sendable (Part) -> Void) -> Void
    public let sender: (ShardIndex) -> Sender

    /// A part of the part, on every shard.
    public func map<Inner>(_ inner: @escaping @Sendable (Part) -> Inner) -> Peers<Inner> {
        Peers<Inner>(
            index: index, loop: loop, count: count, own: { [own] in inner(own()) },
            sender: { [sender] shard in
                let send = sender(shard)
                return { message in send { message(inner($0)) } }
            })
    }

    /// Runs `message` on a shard. It is asynchronous for this shard too.
    public func send(_ shard: ShardIndex, _ message: @escaping @Sendable (Part) -> Void) { sender(shard)(message) }

    /// Runs `message` on every shard but this one.
    public func sendToOthers(_ message: @escaping @Sendable (Part) -> Void) {
        for other in 0..<count() where other != index.rawValue { send(ShardIndex(other), message) }
    }

    /// Runs `work` on a shard, and `completion` here with its reply, at once or later. For this shard it is a direct
    /// call.
    public func call<Value: Sendable>(
        _ shard: ShardIndex, _ work: @escaping @Sendable (Part, @escaping (Value) -> Void) -> Void,
        completion: @escaping (Value) -> Void
    ) {
        if shard == index { return work(own(), completion) }
        let complete = loop.expect(completion)
        send(shard) { work($0, complete) }
    }

    /// Runs the question on every shard, this one included, and continues here with the replies in the order of the
    /// shards.
    public func callAll<Value: Sendable>(
        _ work: @escaping @Sendable (Part) -> Value, completion: @escaping ([Value]) -> Void
    ) {
        let gathered = ResultCollector<Value>(count: count(), completion: completion)
        for shard in 0..<count() {
            call(ShardIndex(shard), { part, reply in reply(work(part)) }, completion: { gathered.put($0, at: shard) })
        }
    }
}
