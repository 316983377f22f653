/// Why a provider's response cannot be used. The description is safe to log and to show.
package struct OpenIDError: Error, Equatable, Sendable, CustomStringConvertible {
    package let description: String

    init(_ description: String) { self.description = description }
}
