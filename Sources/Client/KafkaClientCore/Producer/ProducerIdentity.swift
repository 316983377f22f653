/// The id under which brokers recognise a producer's batches.
package struct ProducerIdentity: Equatable {
    let id: Int64
    var epoch: Int16
}
