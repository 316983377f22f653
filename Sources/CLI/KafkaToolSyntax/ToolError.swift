/// Why a tool cannot use its options or its input. The text is printed as it is.
package struct ToolError: Error, CustomStringConvertible {
    package let description: String

    package init(_ description: String) { self.description = description }
}
