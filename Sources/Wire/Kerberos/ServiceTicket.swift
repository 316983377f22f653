import CMartletKerberos
import MartletSASL

/// A client's ticket for one service. Any number of logins may use it at a time, and none of them asks the KDC.
package struct ServiceTicket: Sendable {
    package enum Service: Sendable {
        /// The login's service name on this host.
        case host(String)
        case principal(String)
    }

    /// Kerberos refuses a client whose clock differs by more, unless `clockskew` in krb5.conf says otherwise.
    package static let toleratedClockSkewSeconds: Int64 = 300

    /// The principal that the ticket is for.
    package let service: String
    /// When the ticket was received and when it ends, in milliseconds since 1970 by this machine's clock.
    let startMs: Int64
    let endMs: Int64
    /// How far the KDC's clock is ahead of this machine's.
    package let clockOffsetSeconds: Int64
    let object: LibraryObject

    private init(_ pointer: OpaquePointer) {
        let facts = martlet_krb5_ticket_describe(pointer)
        // The library leaves the realm empty if it has let the KDC choose it.
        let principal = String(cString: facts.service)
        service = principal.hasSuffix("@") ? String(principal.dropLast()) : principal
        startMs = facts.start * 1_000
        endMs = facts.end * 1_000
        clockOffsetSeconds = facts.clock_offset
        object = LibraryObject(pointer, free: martlet_krb5_ticket_free)
    }

    /// Asks the KDC for a new ticket. If the KDC does not respond, this blocks for about half a minute.
    ///
    /// - Throws: the error of the login's last source, if none gives a ticket.
    package static func request(for service: Service, as login: KerberosLogin) throws(KerberosError) -> ServiceTicket {
        var failure = KerberosError(kind: .noTicket, reason: "the login has neither a keytab nor a ticket cache")
        for source in login.sources {
            do throws(KerberosError) {
                return try request(for: service, as: login, from: source)
            } catch {
                failure = error
            }
        }
        throw failure
    }

    /// Asks the KDC with one of the login's sources.
    ///
    /// - Throws: if the source gives no ticket.
    package static func request(for service: Service, as login: KerberosLogin, from source: KerberosLogin.Source)
        throws(KerberosError) -> ServiceTicket
    {
        let memory = RequestMemory()
        var request = martlet_krb5_request()
        request.client = memory.copy(login.principal)
        request.renewal_factor = login.renewal.windowFactor
        let serviceText: String
        switch service {
        case .host(let host):
            serviceText = "\(login.serviceName)/\(host)"
            request.service = memory.copy(login.serviceName)
            request.host = memory.copy(host.lowercased())
        case .principal(let principal):
            serviceText = principal
            request.service = memory.copy(principal)
        }
        switch source {
        case .ticketCache(let name):
            request.source = MARTLET_KRB5_FROM_CACHE
            request.location = memory.copy(name)
        case .keytab(let name):
            request.source = MARTLET_KRB5_FROM_KEYTAB
            request.location = memory.copy(name)
        case .keys(let keys):
            request.source = MARTLET_KRB5_FROM_KEYS
            request.keys = memory.copy(keys: keys)
            request.key_count = keys.count
        }
        var error = martlet_krb5_error()
        let pointer = martlet_krb5_ticket_request(&request, &error)
        extendLifetime(memory)
        guard let pointer else { throw KerberosError(error, context: "there is no Kerberos ticket for \(serviceText)") }
        return ServiceTicket(pointer)
    }
}

/// Copies of values, which keep their addresses until this object ends.
private final class RequestMemory {
    private var allocations: [UnsafeMutableRawPointer] = []

    deinit {
        for allocation in allocations { allocation.deallocate() }
    }

    func copy(_ text: String?) -> UnsafePointer<CChar>? {
        guard let text else { return nil }
        return copy(values: Array(text.utf8CString))
    }

    func copy(keys: [KerberosKey]) -> UnsafePointer<martlet_krb5_key> {
        let converted = keys.map { key in
            martlet_krb5_key(
                version: key.version, encryption_type: key.encryptionType, bytes: copy(values: key.bytes),
                count: key.bytes.count)
        }
        return copy(values: converted)
    }

    private func copy<Value: BitwiseCopyable>(values: [Value]) -> UnsafePointer<Value> {
        let pointer = UnsafeMutablePointer<Value>.allocate(capacity: max(values.count, 1))
        pointer.initialize(from: values, count: values.count)
        allocations.append(UnsafeMutableRawPointer(pointer))
        return UnsafePointer(pointer)
    }
}
