import MartletCryptography
import MartletTextFormats

/// The random secret of one login, which the browser keeps in a cookie while it visits the provider.
///
/// All values of the login are derived from it. So no broker stores anything, and any broker can finish the login. The
/// values that appear in URLs reveal neither the secret nor each other.
package struct LoginSecret: Hashable, Sendable {
    package static let byteCount = 32

    private let bytes: [UInt8]

    package init(randomBytes: [UInt8]) {
        precondition(randomBytes.count == Self.byteCount, "a login's secret has a fixed size")
        bytes = randomBytes
    }

    /// Reads `text`; nil if it is malformed.
    package init?(text: String) {
        guard let decoded = Base64.decode(url: text.utf8), decoded.count == Self.byteCount else { return nil }
        bytes = decoded
    }

    package var text: String { Base64.encode(url: bytes) }

    /// Binds the ID token to this login.
    package var nonce: String { derived("nonce") }

    /// Binds the callback to the browser that has begun this login.
    var state: String { derived("state") }

    /// Binds the authorization code to this login (RFC 7636, section 4.1).
    var codeVerifier: String { derived("code verifier") }

    /// The verifier's challenge by the method S256.
    var codeChallenge: String { Base64.encode(url: HashFunction.sha256.digest(of: Array(codeVerifier.utf8))) }

    /// Whether a callback with this `state` belongs to this login. Without that check there is login CSRF:
    ///
    /// 1. An attacker logs in at the provider, and keeps the callback's URL.
    /// 2. A victim's browser is made to open that URL.
    /// 3. The victim works in the attacker's name.
    package func matches(state given: String) -> Bool { Array(state.utf8).equalsInConstantTime(Array(given.utf8)) }

    private func derived(_ purpose: String) -> String {
        Base64.encode(url: HashFunction.sha256.hmac(of: Array(purpose.utf8), key: bytes))
    }
}
