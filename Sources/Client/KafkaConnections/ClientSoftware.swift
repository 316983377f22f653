/// The library that a client names in ApiVersions (KIP-511).
///
/// A broker that connects to another adds a proof to its version, behind a hyphen. Every broker accepts that field, also one that
/// does not know the proof.
package struct ClientSoftware: Sendable, CustomStringConvertible {
    private static let ownName = "martlet"

    package let name: String
    private let version: String
    /// See `BrokerIdentity.proof`. It is not part of the description, which other clients can see.
    package let proof: String?

    /// This program.
    package init(proof: String?) {
        name = Self.ownName
        version = "1"
        self.proof = proof
    }

    /// Reads the fields of a request.
    package init(name: String, versionField: String) {
        self.name = name
        guard name == Self.ownName, let hyphen = versionField.firstIndex(of: "-") else {
            version = versionField
            proof = nil
            return
        }
        version = String(versionField[..<hyphen])
        proof = String(versionField[hyphen...].dropFirst())
    }

    package var versionField: String { proof.map { "\(version)-\($0)" } ?? version }
    package var isMartlet: Bool { name == Self.ownName }
    package var description: String { "\(name) \(version)" }
}
