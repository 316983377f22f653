import MartletRuntime
import Testing

@Suite struct SubnetTests {
    @Test(arguments: [
        ("10.0.0.0/8", "10.255.255.255", true), ("10.0.0.0/8", "11.0.0.0", false),
        ("192.168.1.128/25", "192.168.1.128", true), ("192.168.1.128/25", "192.168.1.127", false),
        ("10.1.2.3/16", "10.1.0.0", true), ("10.1.2.3/32", "10.1.2.2", false), ("0.0.0.0/0", "203.0.113.9", true),
        ("2001:db8::/32", "2001:db8:ffff::1", true), ("2001:db8::/32", "2001:db9::", false),
        ("2001:db8::2/127", "2001:db8::3", true), ("2001:db8::2/127", "2001:db8::4", false), ("::/0", "fe80::1", true),
        ("10.0.0.0/8", "::ffff:10.0.0.1", true), ("::/0", "10.0.0.1", false), ("0.0.0.0/0", "::1", false),
    ])
    func contains(_ text: String, _ host: String, _ isContained: Bool) throws {
        let subnet = try #require(Subnet(text))
        let address = try #require(SocketAddress(host, port: 0))
        #expect(subnet.contains(address) == isContained)
    }

    @Test(arguments: [
        "10.0.0.0", "10.0.0.0/", "/8", "10.0.0.0/33", "10.0.0.0/-1", "10.0.0.0/+8", "10.0.0.0/8/8", "10.0.0/8",
        "::/129",
        "example.com/8", "::ffff:10.0.0.0/104", "10.0.0.0\0x/8",
    ])
    func isMalformed(_ text: String) { #expect(Subnet(text) == nil) }
}
