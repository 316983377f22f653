import MartletBytes
import MartletKafkaConnections
import MartletRuntime

/// A broker of a test: it gets frames and responds to them by the link that they came from.
package protocol ScriptedBroker: AnyObject {
    /// Whether connections to it can be made.
    var isUp: Bool { get }
    var links: [ScriptedLink] { get set }
    /// A whole frame without its length prefix.
    func receive(_ frame: [UInt8], _ link: ScriptedLink)
}

/// An event loop without threads, sockets or clock: things happen in order, and time passes when nothing else is left to do.
package final class ScriptedLoop: ClientLoop {
    package private(set) var now = MonotonicTime(nanoseconds: 1_000_000_000)
    package var wallTime: WallTime { WallTime(timestamp: 1_700_000_000_000 + now.nanoseconds / 1_000_000) }

    /// The brokers that listen; a connection to any other address is refused.
    package var brokers: [BrokerAddress: any ScriptedBroker] = [:]
    /// Attempts to connect, in order.
    package private(set) var connects: [(endpoint: BrokerAddress, at: MonotonicTime)] = []

    private var events: [() -> Void] = []
    private var endOfTick: [() -> Void] = []
    private var timers: [(id: Int, at: MonotonicTime, action: () -> Void)] = []
    private var nextTimer = 0
    /// Frames that were delivered in this tick.
    private var frames: [UnsafeMutableRawBufferPointer] = []

    package init() {}

    package func schedule(after delay: Interval, _ action: @escaping () -> Void) -> ClientTimer {
        nextTimer += 1
        timers.append((nextTimer, now + delay, action))
        return ClientTimer(id: nextTimer)
    }

    package func cancel(_ timer: ClientTimer) { timers.removeAll { $0.id == timer.id } }

    package func atEndOfTick(_ action: @escaping () -> Void) { endOfTick.append(action) }

    /// Lets something happen after what is already on its way.
    package func post(_ event: @escaping () -> Void) { events.append(event) }

    package func connect(
        to endpoint: BrokerAddress, timeout: Interval, maximumFrameSize: Int, handler: any ClientLinkHandler
    ) -> any ClientLink {
        connects.append((endpoint, now))
        let link = ScriptedLink(loop: self, broker: brokers[endpoint], handler: handler)
        post {
            if link.broker?.isUp == true { link.open() } else { link.drop("refused") }
        }
        return link
    }

    /// Runs until `isDone`, or until `limit` has passed.
    ///
    /// - Returns: whether it is done.
    @discardableResult
    package func run(limit: Interval = .seconds(300), until isDone: () -> Bool = { false }) -> Bool {
        let end = now + limit
        while !isDone() {
            if !events.isEmpty || !endOfTick.isEmpty {
                tick()
            } else if let next = timers.indices.min(by: { timers[$0].at < timers[$1].at }), timers[next].at <= end {
                let timer = timers.remove(at: next)
                now = max(now, timer.at)
                timer.action()
            } else {
                now = end
                return isDone()
            }
        }
        return true
    }

    private func tick() {
        let (due, after) = (events, endOfTick)
        (events, endOfTick) = ([], [])
        for event in due { event() }
        for action in after { action() }
        for frame in frames {
            // Whoever reads a frame later finds no records in it.
            frame.initializeMemory(as: UInt8.self, repeating: 0xDD)
            frame.deallocate()
        }
        frames = []
    }

    /// Copies a frame into memory that is valid until the end of the tick.
    fileprivate func received(_ frame: [UInt8]) -> UnsafeMutableRawBufferPointer {
        let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: frame.count, alignment: 8)
        memory.copyBytes(from: frame)
        frames.append(memory)
        return memory
    }
}

/// A connection to a broker of a test. Everything crosses it in order, none of it at once.
package final class ScriptedLink: ClientLink {
    package let broker: (any ScriptedBroker)?
    private let loop: ScriptedLoop
    private weak var handler: (any ClientLinkHandler)?
    private var isOpen = false

    fileprivate init(loop: ScriptedLoop, broker: (any ScriptedBroker)?, handler: any ClientLinkHandler) {
        self.loop = loop
        self.broker = broker
        self.handler = handler
    }

    fileprivate func open() {
        isOpen = true
        broker?.links.append(self)
        handler?.linkOpened()
    }

    package func send(_ frames: [Slice]) {
        guard isOpen else { return }
        let bytes = frames.flatMap(\.bytes)
        loop.post { [self] in
            var rest = bytes[...]
            while isOpen, rest.count >= 4 {
                let length = rest.prefix(4).reduce(0) { $0 << 8 | Int($1) }
                broker?.receive(Array(rest.dropFirst(4).prefix(length)), self)
                rest = rest.dropFirst(4 + length)
            }
        }
    }

    /// The broker's response, a frame without its length.
    package func respond(_ frame: [UInt8]) {
        loop.post { [self] in
            guard isOpen else { return }
            handler?.linkReceived(loop.received(frame))
        }
    }

    package func respond(_ frame: [UInt8], after wait: Interval) {
        _ = loop.schedule(after: wait) { self.respond(frame) }
    }

    /// The connection breaks.
    package func drop(_ reason: String) {
        isOpen = false
        broker?.links.removeAll { $0 === self }
        let handler = handler
        self.handler = nil
        loop.post { handler?.linkClosed(reason) }
    }

    package func close() {
        isOpen = false
        broker?.links.removeAll { $0 === self }
        handler = nil
    }
}
