/// The client ids by which a connection asks for room beyond the limits for clients. They prove nothing.
package enum InternalClientID {
    /// That of the requests of a login.
    package static let login = "martlet"
    /// That of the commands that have to work while a broker is at its limit of connections.
    package static let administration = "martlet-admin"

    /// Whether an id has the form `broker-2-fetcher`.
    package static func isOfBroker(_ id: String) -> Bool {
        let words = id.split(separator: "-", maxSplits: 2)
        return words.count == 3 && words[0] == "broker" && Int32(words[1]) != nil
    }
}
