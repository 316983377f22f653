import MartletNetworking

/// The host of an ACL, read as a subnet.
enum Subnets {
    static func run(_ input: inout FuzzInput) {
        let text = String(decoding: input.rest, as: UTF8.self)
        guard let subnet = Subnet(text) else { return }
        let address = SocketAddress(String(text.prefix { $0 != "/" }), port: 0)
        require(address.map(subnet.contains) == true, "a subnet lacks the address that it is written with")
    }
}
