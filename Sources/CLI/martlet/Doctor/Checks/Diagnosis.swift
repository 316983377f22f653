/// A problem, and what to do about it.
struct Finding: Sendable, Equatable {
    enum Severity: String, Sendable, CaseIterable {
        /// Something does not work, or data is in danger.
        case error
        /// It works, but may fail later.
        case warning
        /// Worth knowing, but possibly intended.
        case note
    }

    /// The kind of finding, for programs: `clock.unsynchronised`.
    let code: String
    let severity: Severity
    /// What was found.
    let what: String
    /// Why it matters.
    let why: String
    /// A command or a setting that solves the problem.
    let fix: String
}

/// The results of checking a broker's environment or a cluster.
struct Diagnosis: Sendable {
    /// Something that was checked, and its state.
    struct Observation: Sendable, Equatable {
        let subject: String
        let state: String
    }

    private(set) var observations: [Observation] = []
    /// All findings, in the order in which they were made.
    private(set) var findings: [Finding] = []

    mutating func observe(_ subject: String, _ state: String) {
        observations.append(Observation(subject: subject, state: state))
    }

    mutating func find(_ severity: Finding.Severity, _ code: String, _ what: String, why: String, fix: String) {
        findings.append(Finding(code: code, severity: severity, what: what, why: why, fix: fix))
    }

    func count(_ severity: Finding.Severity) -> Int { findings.count { $0.severity == severity } }

    /// - Parameter isStrict: whether warnings count as errors.
    func isHealthy(isStrict: Bool) -> Bool {
        count(.error) == 0 && (!isStrict || count(.warning) == 0)
    }
}
