public import MartletBytes

/// A function to run on a shard. `Root` is what it is given: everything on the shard is reached from it.
public struct ShardCall<Root: AnyObject>: Sendable {
    public let body: @Sendable (Root) -> Void

    @inlinable
    init(body: @escaping @Sendable (Root) -> Void) { self.body = body }

    @inlinable
    public static func call(_ body: @escaping @Sendable (Root) -> Void) -> ShardCall { ShardCall(body: body) }
}

/// The shards of one broker, as one of them reaches the others: by messages that run on the shard that they are sent to. Two
/// messages from one shard to another arrive in the order in which they were sent.
public final class ShardMesh<Root: AnyObject> {
    public let index: ShardIndex
    @usableFromInline let loop: EventLoop
    private unowned var connectedRoot: Root?
    @usableFromInline private(set) var mailboxes: [Mailbox<ShardCall<Root>>] = []

    public init(index: ShardIndex, loop: EventLoop) {
        self.index = index
        self.loop = loop
    }

    /// Sets the mailbox of each shard, this one included. Call it before the first message.
    public func connect(_ root: Root, mailboxes: [Mailbox<ShardCall<Root>>]) {
        connectedRoot = root
        self.mailboxes = mailboxes
    }

    public var count: Int { mailboxes.count }

    @usableFromInline var root: Root {
        guard let connectedRoot else { preconditionFailure("a shard is connected before it is asked for anything") }
        return connectedRoot
    }

    /// One part of every shard.
    @inlinable
    public func peers<Part>(_ part: @escaping @Sendable (Root) -> Part) -> Peers<Part> {
        Peers(
            index: index, loop: loop,
            count: { [unowned self] in count },
            own: { [unowned self] in part(root) },
            post: { [unowned self] shard, message in
                loop.post(.call { message(part($0)) }, to: mailboxes[shard.rawValue])
            },
            sender: { [unowned self] shard in
                let mailbox = mailboxes[shard.rawValue]
                return { message in mailbox.post(.call { message(part($0)) }) }
            })
    }
}

/// The instances of one object that every shard of a broker has.
public struct Peers<Part: AnyObject> {
    public typealias Message = @Sendable (Part) -> Void
    /// What any thread may use to reach the part of one shard.
    public typealias Sender = @Sendable (@escaping Message) -> Void

    /// The shard that these are the peers of.
    public let index: ShardIndex
    private let loop: EventLoop
    private let count: () -> Int
    private let own: () -> Part
    private let post: (ShardIndex, @escaping Message) -> Void
    public let sender: (ShardIndex) -> Sender

    @usableFromInline
    init(
        index: ShardIndex, loop: EventLoop, count: @escaping () -> Int, own: @escaping () -> Part,
        post: @escaping (ShardIndex, @escaping Message) -> Void, sender: @escaping (ShardIndex) -> Sender
    ) {
        self.index = index
        self.loop = loop
        self.count = count
        self.own = own
        self.post = post
        self.sender = sender
    }

    /// A part of the part, on every shard.
    public func map<Inner>(_ inner: @escaping @Sendable (Part) -> Inner) -> Peers<Inner> {
        Peers<Inner>(
            index: index, loop: loop, count: count, own: { [own] in inner(own()) },
            post: { [post] shard, message in post(shard) { message(inner($0)) } },
            sender: { [sender] shard in
                let send = sender(shard)
                return { message in send { message(inner($0)) } }
            })
    }

    /// Runs `message` on a shard. It is asynchronous for this shard too.
    public func send(_ shard: ShardIndex, _ message: @escaping Message) { post(shard, message) }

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
        callAll(awaiting: { part, reply in reply(work(part)) }, completion: completion)
    }

    /// The same for a question that a shard may answer later.
    public func callAll<Value: Sendable>(
        awaiting work: @escaping @Sendable (Part, _ reply: @escaping (Value) -> Void) -> Void,
        completion: @escaping ([Value]) -> Void
    ) {
        let gathered = ResultCollector<Value>(count: count(), completion: completion)
        for shard in 0..<count() { call(ShardIndex(shard), work, completion: { gathered.put($0, at: shard) }) }
    }
}
