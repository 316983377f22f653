import MartletKafkaProtocol

/// The parts of a request that its response needs. Unlike the request, it may be kept beyond the end of the tick.
package struct Reply: Sendable {
    let key: ApiKey
    let version: Int16
    let correlationID: Int32
}
