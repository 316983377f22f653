import MartletBytes
import MartletClientMessages
import MartletKafkaProtocol
import MartletSASL

/// One login in Kafka's frames: SaslHandshake, then SaslAuthenticate until the mechanism is done. A pure machine.
struct LoginExchange: Sendable {
    enum Step: Sendable {
        /// A frame with its length, and the exchange that takes the response.
        case send([UInt8], LoginExchange)
        /// The lifetime is 0 for a session without an end.
        case done(lifetimeMs: Int64)
        case refused(String)
    }

    /// Of both requests. Every broker from Kafka 2.2 on has it.
    private static let version: Int16 = 1
    /// Responses to earlier requests may still arrive during a re-authentication. Their ids are never negative.
    private static let correlationId: Int32 = -1

    private var client: any SaslClientExchange
    private var isMechanismAgreed = false

    private init(client: any SaslClientExchange) { self.client = client }

    static func begin(_ client: any SaslClientExchange) -> Step {
        LoginExchange(client: client).send(SaslHandshakeRequest(mechanism: client.mechanism.rawValue))
    }

    /// The body of a frame; nil if it is not a response to a login request.
    static func responseBytes(in frame: UnsafeRawBufferPointer) -> [UInt8]? {
        var cursor = ByteCursor(frame)
        return (try? cursor.int32()) == correlationId ? Array(frame.suffix(cursor.remaining)) : nil
    }

    /// May take milliseconds.
    func received(_ responseBytes: [UInt8]) -> Step {
        var next = self
        do {
            return try responseBytes.withUnsafeBytes { bytes in
                var cursor = ByteCursor(bytes)
                return try isMechanismAgreed
                    ? next.handle(SaslAuthenticateResponse(from: &cursor, version: Self.version))
                    : next.handle(SaslHandshakeResponse(from: &cursor, version: Self.version))
            }
        } catch {
            return .refused("the login by \(client.mechanism.rawValue) failed: \(error)")
        }
    }

    private mutating func handle(_ response: SaslHandshakeResponse) throws(SaslError) -> Step {
        switch response.errorCode {
        case .none:
            isMechanismAgreed = true
            let message = try client.start()
            return authenticate(message)
        case .unsupportedSaslMechanism:
            throw SaslError("the listener offers \(response.mechanisms.joined(separator: ", "))")
        case let error: throw SaslError("the listener takes no login (\(error))")
        }
    }

    private mutating func handle(_ response: SaslAuthenticateResponse) throws(SaslError) -> Step {
        guard response.errorCode == .none else {
            let reason = response.errorMessage ?? "\(response.errorCode)"
            throw SaslError(client.adviceAfterRefusal.map { "\(reason) (\($0))" } ?? reason)
        }
        guard let message = try client.receive(response.authBytes) else {
            return .done(lifetimeMs: response.sessionLifetimeMs)
        }
        return authenticate(message)
    }

    private func authenticate(_ message: [UInt8]) -> Step {
        var request = SaslAuthenticateRequest()
        request.authBytes = message
        return send(request)
    }

    private func send<Request: KafkaRequest>(_ request: Request) -> Step {
        do throws(EncodeError) {
            return .send(
                try request.frame(
                    version: Self.version, correlationId: Self.correlationId, clientId: InternalClientID.login
                ).bytes,
                self)
        } catch {
            return .refused("the login cannot be written: \(error)")
        }
    }
}

extension KafkaRequest {
    /// The request with its length and header, for a connection that has not agreed on versions.
    package func frame(version: Int16, correlationId: Int32, clientId: String) throws(EncodeError) -> ByteWriter {
        var writer = ByteWriter()
        writer.write(Int32(0))
        try RequestHeader(apiKey: Self.apiKey, version: version, correlationId: correlationId, clientId: clientId)
            .encode(into: &writer)
        try encode(into: &writer, version: version)
        writer.overwrite(Int32(clamping: writer.count - 4), at: 0)
        return writer
    }
}
