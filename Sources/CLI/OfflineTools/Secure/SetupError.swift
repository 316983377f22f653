/// Why a step of a set-up is refused or has failed, with what the operator can do about it.
package struct SetupError: Error, CustomStringConvertible {
    package let description: String

    init(_ description: String) { self.description = description }
}
