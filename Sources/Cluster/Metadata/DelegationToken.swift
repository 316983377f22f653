import MartletBytes
import MartletClocks
import MartletCryptography

/// A login that stands for its owner for a limited time (KIP-48). Its password is an HMAC of its id, which is not stored.
/// Times are milliseconds since 1970.
public struct DelegationToken: Sendable, Equatable {
    public let id: Name
    public let owner: Principal
    public let requester: Principal
    public let renewers: [Principal]
    /// A digest of the HMAC, by which requests name the token.
    public let fingerprint: [UInt8]
    public let issuedMs: Int64
    public private(set) var expiryMs: Int64
    /// No renewal reaches beyond this.
    public let latestExpiryMs: Int64

    /// - Parameter secretKey: `delegation.token.secret.key`.
    public static func hmac(id: Name, secretKey: [UInt8]) -> [UInt8] {
        HashFunction.sha512.hmac(of: Array(id.text.utf8), key: secretKey)
    }

    public static func fingerprint(hmac: [UInt8]) -> [UInt8] { HashFunction.sha256.digest(of: hmac) }

    /// Nil if the token was made with another key, which has ended it.
    public func hmac(secretKey: [UInt8]) -> [UInt8]? {
        let hmac = Self.hmac(id: id, secretKey: secretKey)
        return Self.fingerprint(hmac: hmac) == fingerprint ? hmac : nil
    }

    public func hasExpired(at now: WallTime) -> Bool { expiryMs < now.timestamp }

    public var principals: [Principal] { [owner, requester] + renewers }

    public mutating func expire(after periodMs: Int64, from now: WallTime) {
        expiryMs = min(latestExpiryMs, Int64(clamping: Int128(now.timestamp) + Int128(periodMs)))
    }
}

extension DelegationToken {
    /// A token that is valid for all of its lifetime.
    public init(
        id: Name, owner: Principal, requester: Principal, renewers: [Principal], hmac: [UInt8], issuedMs: Int64,
        lifetimeMs: Int64
    ) {
        let end = Int64(clamping: Int128(issuedMs) + Int128(lifetimeMs))
        self.init(
            id: id, owner: owner, requester: requester, renewers: renewers, fingerprint: Self.fingerprint(hmac: hmac),
            issuedMs: issuedMs, expiryMs: end, latestExpiryMs: end)
    }
}
