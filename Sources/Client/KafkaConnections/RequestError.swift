/// Why a request got no response from a broker.
package struct RequestError: Error, Equatable, Sendable, CustomStringConvertible {
    package enum Code: Equatable, Sendable {
        /// No connection could be made, or it broke before the response came.
        case disconnected
        /// A certificate, the login or the security protocol is wrong.
        case refused
        /// The response did not come in time.
        case timedOut
        /// The two sides share no version of the request, or the version cannot express the request.
        case unsupportedVersion
        /// The connection was shut on this side.
        case closed
    }

    package let code: Code
    /// One sentence without a full stop.
    package let message: String
    /// Whether the broker may have executed the request: the request was sent, and no response came.
    package let isInDoubt: Bool

    package init(_ code: Code, _ message: String, isInDoubt: Bool = false) {
        self.code = code
        self.message = message
        self.isInDoubt = isInDoubt
    }

    /// The same error of a request that was sent.
    var inDoubt: RequestError { RequestError(code, message, isInDoubt: true) }

    package var description: String { message }
}
