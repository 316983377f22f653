/// The values of `nodeType` in the description of a streams group's topology (KIP-1331).
public enum TopologyNodeType: Int8, Sendable {
    case source = 1
    case processor = 2
    case sink = 3
}

/// The values of `topologyDescriptionStatus` in StreamsGroupDescribe.
public enum TopologyDescriptionStatus: Int8, Sendable {
    case notRequested = 0
    case notStored = 1
    /// The broker could not read what it has stored.
    case error = 2
    case available = 3
}
