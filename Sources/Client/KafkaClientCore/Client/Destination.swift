import MartletBytes

/// The broker to which a request is sent.
public enum Destination: Sendable, Hashable {
    case any
    case controller
    case node(Int32)
    case leader(TopicPartition)

    var name: String {
        switch self {
        case .any: "a broker"
        case .controller: "the controller"
        case .node(let id): "broker \(id)"
        case .leader(let partition): "the leader of \(partition)"
        }
    }
}
