/// What happens to a record that comes after its window has closed, or that is older than the history of its table.
public enum LatePolicy: Sendable {
    /// The record is counted, and is written to the topic `ID-late`, which the application creates.
    case writeToTopic
    /// The application stops with the error `processing`. It meets the same record again at its next start.
    case stop
}
