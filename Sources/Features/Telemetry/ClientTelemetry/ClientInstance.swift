import MartletBytes

/// One running producer, consumer or admin client, as its connection shows it.
package struct ClientInstance: Sendable {
    package let id: UUID
    package let clientID: String
    /// The name and the version of its library, with a space between them; empty if they are unknown.
    package let software: String
    package let principal: String
    package let host: String
    let port: UInt16

    package init(id: UUID, clientID: String, software: String, principal: String, host: String, port: UInt16) {
        self.id = id
        self.clientID = clientID
        self.software = software
        self.principal = principal
        self.host = host
        self.port = port
    }

    /// The text that a subscription's pattern for this selector has to match.
    func value(of selector: String) -> String {
        switch selector {
        case "client_instance_id": id.description
        case "client_id": clientID
        case "client_software_name": String(software.prefix { $0 != " " })
        case "client_software_version": String(software.drop { $0 != " " }.dropFirst())
        case "client_source_address": host
        case "client_source_port": String(port)
        default: ""
        }
    }
}
