/// A bug that a test can turn on, to show that the property test of random topologies finds it.
///
/// Only Martlet's own builds with tests define `PLANTED_STREAM_BUGS`. In all others the compiler removes the checks.
enum PlantedStreamBug: CaseIterable, Sendable {
    case joinSeesLatestValue
    case joinDoesNotWaitForTable
    case windowIgnoresSenderTime
    case offsetPassesDueResults
    case windowReopensAfterRestart

    #if PLANTED_STREAM_BUGS
    /// It belongs to a task, so the tests that run beside that one are not affected.
    @TaskLocal static var planted: PlantedStreamBug?

    var isOn: Bool { Self.planted == self }
    #else
    @inline(__always)
    var isOn: Bool { false }
    #endif
}
