/// Which earlier versions of a subject a new one has to go with.
public enum CompatibilityLevel: String, Sendable, CaseIterable {
    case unchecked = "NONE"
    case backward = "BACKWARD"
    case backwardTransitive = "BACKWARD_TRANSITIVE"
    case forward = "FORWARD"
    case forwardTransitive = "FORWARD_TRANSITIVE"
    case full = "FULL"
    case fullTransitive = "FULL_TRANSITIVE"

    package var newReadsOld: Bool { [.backward, .backwardTransitive, .full, .fullTransitive].contains(self) }
    package var oldReadsNew: Bool { [.forward, .forwardTransitive, .full, .fullTransitive].contains(self) }
    /// Whether all earlier versions count, instead of the latest one.
    package var isTransitive: Bool { [.backwardTransitive, .forwardTransitive, .fullTransitive].contains(self) }
}
