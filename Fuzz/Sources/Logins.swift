import MartletClocks
import MartletSASL
import MartletTextFormats

/// The messages of a login, and the texts that say who may log in.
enum Logins {
    /// Knows everybody, and nothing that anybody could prove.
    private struct Doorman: SaslAuthority {
        func salting(for claim: ScramClaim) -> ScramSalting { ScramSalting(salt: [1], iterations: 4_096) }

        func credential(for claim: ScramClaim) -> ScramCredential {
            ScramCredential(claim.mechanism, salting(for: claim), saltedPassword: [2])
        }

        func identity(for claim: ScramClaim) -> SaslIdentity { SaslIdentity(user: claim.name) }

        func identity(user: String, password: String) throws(SaslError) -> SaslIdentity { throw .wrongPassword }

        func identity(bearerToken: String) throws(SaslError) -> SaslIdentity {
            try BearerRules().identity(token: bearerToken, keys: JSONWebKeySet(), now: WallTime(timestamp: 0))
        }

        func accept(kerberosToken: [UInt8]) throws(SaslError) -> AcceptedTicket { throw .unknownUser }
    }

    private static let nonce: [UInt8] = [0, 0, 0]

    static func runExchange(_ input: inout FuzzInput) {
        let choice = input.byte()
        let messages = [input.part(), input.part(), input.part()]
        var server = SaslServer(SaslMechanism.allCases[Int(choice) % SaslMechanism.allCases.count], nonce: nonce)
        for message in messages {
            if case .accepted = server.receive(message, Doorman()) { require(false, "a login without a secret") }
        }
        var client = SaslClient(.scram(.sha256, user: "u", password: "p"), nonce: nonce)
        for message in messages {
            let outcome = Result { try client.receive(message) }
            if case .success(nil) = outcome { require(false, "a server is trusted without a secret") }
        }
    }

    static func runToken(_ input: inout FuzzInput) {
        var rules = BearerRules()
        (rules.audiences, rules.groupsClaim, rules.clockSkewSeconds) = (["a"], "realm.roles", 30)
        let keys = (try? JSONWebKeySet(input.part())) ?? JSONWebKeySet()
        let parts = [input.part(), input.part(), input.part()]
        _ = try? rules.identity(
            token: parts.map { Base64.encode($0) }.joined(separator: "."), keys: keys, now: WallTime(timestamp: 0))
        _ = try? rules.forIDToken(clientID: "a", nonce: "n").identity(
            signedClaims: JSON(parts[1]), now: WallTime(timestamp: 0))
        guard let identity = try? rules.identity(signedClaims: JSON(parts[1]), now: WallTime(timestamp: 0)) else {
            return
        }
        require(!identity.user.isEmpty && identity.expiryMs ?? 0 > 0, "a login without a user or an end")
    }

    static func runSetting(_ input: inout FuzzInput) {
        let text = String(decoding: input.rest, as: UTF8.self)
        _ = try? JAASEntry(text)
        _ = try? NamedCredential.list(text)
    }
}
