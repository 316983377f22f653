import CommandSession
import KafkaClientCore
import KafkaProtocol

extension ClusterSession {
    /// Prints why a partition cannot be read and, if it is damaged, what to do.
    ///
    /// - Parameter goingOn: how to continue after the damage, as the second half of a sentence.
    func report(_ error: ClientError, goingOn: String) {
        report(error)
        guard error.code == .broker(.corruptMessage) else { return }
        terminal.writeError(
            "On the broker's machine, 'martlet log verify DIR' shows the damaged offsets; \(goingOn).\n")
    }
}
