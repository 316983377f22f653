import MartletBytes

/// What a client of the simulation does: it decides what to ask, and compares the responses with the model. A value without a
/// clock, a socket or randomness but that of its seed.
protocol ClientMachine: Sendable {
    /// What a request was for.
    associatedtype Purpose: Sendable

    /// Whether the client closes its connection now and then without waiting for responses. What it has asked may still have its
    /// effect then, later than what it asks on the next connection.
    static var breaksConnections: Bool { get }

    /// Another broker has what the client wants: it connects again.
    var isMisdirected: Bool { get }

    /// There is a new connection, on which nothing was sent yet.
    mutating func connected(_ model: inout ClusterModel)

    /// What is sent next; nil where the client waits for a response, or pauses for some milliseconds.
    ///
    /// - Parameter outstanding: requests on the connection that have no response yet.
    mutating func next(outstanding: Int, _ model: inout ClusterModel) throws -> ClientRequest<Purpose>?

    /// - Parameter body: the response behind its header.
    mutating func received(
        _ body: UnsafeRawBufferPointer, to request: ClientRequest<Purpose>, _ model: inout ClusterModel) throws

    /// The connection has ended before these requests got a response: whether they had an effect is not known.
    mutating func lost(_ purposes: [Purpose], _ model: inout ClusterModel)
}

extension ClientMachine {
    static var breaksConnections: Bool { false }
    var isMisdirected: Bool { false }
    mutating func connected(_ model: inout ClusterModel) {}
    mutating func lost(_ purposes: [Purpose], _ model: inout ClusterModel) {}
}
