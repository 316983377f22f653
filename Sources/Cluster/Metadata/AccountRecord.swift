import MartletBytes
import MartletSASL

/// A change of the credentials with which users log in.
public enum AccountRecord: Sendable, Equatable, CustomStringConvertible {
    /// Comes with the first user; see `Accounts.secret`.
    case secret([UInt8])
    /// The secret of a cluster that has never had a user. It has `Accounts.secretBytes` bytes.
    case secretWithoutUsers([UInt8])
    /// It also ends the previous credential of its mechanism, as a removal does.
    case credential(user: Name, ScramCredential)
    case credentialRemoval(user: Name, ScramMechanism)
    /// Keeps a replaced credential valid. It follows the record of the new one, which has the same salting.
    case previousCredential(user: Name, ScramCredential)
    /// Ends the previous credentials of all mechanisms.
    case retirement(user: Name)
    /// A new token, or one with another expiry.
    case token(DelegationToken)
    case tokenRemoval(id: Name)
    /// Replaces the user's logouts. Only if `FormatLevel.hasLogouts`.
    case logouts(user: Principal, Logouts)
    /// Replaces the keys of all brokers. Only if `FormatLevel.hasSessionKeys`.
    case sessionKeys([SessionKey])

    /// Holds no secret.
    public var description: String {
        switch self {
        case .secret, .secretWithoutUsers: "prepare for users"
        case .credential(let user, let credential): "set \(credential.mechanism.sasl.rawValue) password of \(user)"
        case .credentialRemoval(let user, let mechanism): "delete \(mechanism.sasl.rawValue) password of \(user)"
        case .previousCredential(let user, let credential):
            "keep the previous \(credential.mechanism.sasl.rawValue) password of \(user)"
        case .retirement(let user): "retire the previous password of \(user)"
        case .token(let token): "let delegation token \(token.id) of \(token.owner) last until \(token.expiryMs)"
        case .tokenRemoval(let id): "delete delegation token \(id)"
        case .logouts(let user, _): "set the ended sessions of \(user)"
        case .sessionKeys: "set the keys that sign sessions"
        }
    }
}

extension FormatLevel {
    /// Whether every broker knows `AccountRecord.previousCredential` and `retirement`.
    public var hasPreviousPasswords: Bool { self >= .eight }
}

extension AccountRecord {
    /// The first byte of the stored record.
    private enum Kind: UInt8 {
        case secret, credential, credentialRemoval, token, tokenRemoval, secretWithoutUsers, previousCredential,
            retirement
        case logouts = 33
        case sessionKeys = 34
    }

    func encode(into writer: inout ByteWriter) {
        switch self {
        case .secret(let secret):
            writer.write(Kind.secret.rawValue)
            writer.writeField(secret)
        case .secretWithoutUsers(let secret):
            precondition(secret.count == Accounts.secretBytes, "the secret is stored without its length")
            writer.write(Kind.secretWithoutUsers.rawValue)
            for byte in secret { writer.write(byte) }
        case .credential(let user, let credential):
            writer.write(Kind.credential.rawValue)
            writer.writeField(user.text)
            writer.writeField(credential)
        case .previousCredential(let user, let credential):
            writer.write(Kind.previousCredential.rawValue)
            writer.writeField(user.text)
            writer.writeField(credential)
        case .retirement(let user):
            writer.write(Kind.retirement.rawValue)
            writer.writeField(user.text)
        case .credentialRemoval(let user, let mechanism):
            writer.write(Kind.credentialRemoval.rawValue)
            writer.writeField(user.text)
            writer.write(mechanism.rawValue)
        case .token(let token):
            writer.write(Kind.token.rawValue)
            writer.writeField(token.id.text)
            writer.writeField(token.owner)
            writer.writeField(token.requester)
            writer.writeUnsignedVarint(UInt32(token.renewers.count))
            for renewer in token.renewers { writer.writeField(renewer) }
            writer.writeField(token.fingerprint)
            for time in [token.issuedMs, token.expiryMs, token.latestExpiryMs] { writer.write(time) }
        case .tokenRemoval(let id):
            writer.write(Kind.tokenRemoval.rawValue)
            writer.writeField(id.text)
        case .logouts(let user, let logouts):
            writer.write(Kind.logouts.rawValue)
            writer.writeField(user)
            logouts.encode(into: &writer)
        case .sessionKeys(let keys):
            writer.write(Kind.sessionKeys.rawValue)
            writer.writeUnsignedVarint(UInt32(keys.count))
            for key in keys { key.encode(into: &writer) }
        }
    }

    init(from cursor: inout ByteCursor) throws(DecodeError) {
        switch Kind(rawValue: try cursor.uint8()) {
        case .secret: self = .secret(try cursor.bytes(compact: true))
        case .secretWithoutUsers: self = .secretWithoutUsers(Array(try cursor.take(Accounts.secretBytes)))
        case .credential: self = try .credential(user: Name(cursor.field()), cursor.credential())
        case .credentialRemoval: self = try .credentialRemoval(user: Name(cursor.field()), cursor.mechanism())
        case .previousCredential: self = try .previousCredential(user: Name(cursor.field()), cursor.credential())
        case .retirement: self = .retirement(user: Name(try cursor.field()))
        case .token: self = .token(try cursor.token())
        case .tokenRemoval: self = .tokenRemoval(id: Name(try cursor.field()))
        case .logouts:
            let user = try cursor.principal()
            self = .logouts(user: user, try Logouts(from: &cursor))
        case .sessionKeys:
            let keys = try cursor.elements(minimumSize: 44) { cursor throws(DecodeError) in
                try SessionKey(from: &cursor)
            }
            self = .sessionKeys(keys)
        case nil: throw .unsupportedVersion
        }
    }
}

extension ByteWriter {
    fileprivate mutating func writeField(_ bytes: [UInt8]) {
        writeUnsignedVarint(UInt32(bytes.count) + 1)
        for byte in bytes { write(byte) }
    }

    fileprivate mutating func writeField(_ credential: ScramCredential) {
        write(credential.mechanism.rawValue)
        write(credential.salting.iterations)
        for bytes in [credential.salting.salt, credential.storedKey, credential.serverKey] { writeField(bytes) }
    }

    fileprivate mutating func writeField(_ principal: Principal) {
        writeField(principal.type.text)
        writeField(principal.name.text)
    }
}

extension ByteCursor {
    fileprivate mutating func principal() throws(DecodeError) -> Principal {
        try Principal(type: Name(field()), name: Name(field()))
    }

    fileprivate mutating func mechanism() throws(DecodeError) -> ScramMechanism {
        guard let mechanism = ScramMechanism(rawValue: try int8()) else { throw .unsupportedVersion }
        return mechanism
    }

    fileprivate mutating func credential() throws(DecodeError) -> ScramCredential {
        let mechanism = try mechanism()
        let iterations = try int32()
        guard ScramMechanism.iterations.contains(iterations) else { throw .invalidNumber }
        return try ScramCredential(
            mechanism, ScramSalting(salt: bytes(compact: true), iterations: iterations),
            storedKey: bytes(compact: true), serverKey: bytes(compact: true))
    }

    fileprivate mutating func token() throws(DecodeError) -> DelegationToken {
        try DelegationToken(
            id: Name(field()), owner: principal(), requester: principal(),
            renewers: elements(minimumSize: 2) { cursor throws(DecodeError) in try cursor.principal() },
            fingerprint: bytes(compact: true), issuedMs: int64(), expiryMs: int64(), latestExpiryMs: int64())
    }
}
