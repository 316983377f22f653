import MartletAdminCore
import MartletTextFormats

/// A problem, and what to do about it.
package struct Finding: Sendable, Equatable {
    package enum Severity: String, Sendable, CaseIterable {
        /// Something does not work, or data is in danger.
        case error
        /// It works, but may fail later.
        case warning
        /// Worth knowing, but possibly intended.
        case note
    }

    /// The kind of finding, for programs: `clock.unsynchronised`.
    package let code: String
    package let severity: Severity
    /// What was found.
    package let what: String
    /// Why it matters.
    package let why: String
    /// A command or a setting that solves the problem.
    package let fix: String
}

/// The results of checking a broker's environment or a cluster.
package struct Diagnosis: Sendable {
    /// Something that was checked, and its state.
    package struct Observation: Sendable, Equatable {
        package let subject: String
        package let state: String
    }

    package private(set) var observations: [Observation] = []
    /// All findings, in the order in which they were made.
    package private(set) var findings: [Finding] = []

    package init() {}

    package mutating func observe(_ subject: String, _ state: String) {
        observations.append(Observation(subject: subject, state: state))
    }

    package mutating func find(_ severity: Finding.Severity, _ code: String, _ what: String, why: String, fix: String) {
        findings.append(Finding(code: code, severity: severity, what: what, why: why, fix: fix))
    }

    package func count(_ severity: Finding.Severity) -> Int { findings.count { $0.severity == severity } }

    /// - Parameter isStrict: whether warnings count as errors.
    package func isHealthy(isStrict: Bool) -> Bool {
        count(.error) == 0 && (!isStrict || count(.warning) == 0)
    }
}

extension Diagnosis: JSONRepresentable {
    package var json: JSON {
        JSON(members: [
            "errors": .integer(count(.error)), "warnings": .integer(count(.warning)), "notes": .integer(count(.note)),
            "observations": .array(observations.map(\.json)),
            "findings": .array(findings.map(\.json)),
        ])
    }
}

extension Diagnosis.Observation: JSONRepresentable {
    package var json: JSON { JSON(members: ["subject": .string(subject), "state": .string(state)]) }
}

extension Finding: JSONRepresentable {
    package var json: JSON {
        JSON(members: [
            "code": .string(code), "severity": .string(severity.rawValue), "what": .string(what), "why": .string(why),
            "fix": .string(fix),
        ])
    }
}
