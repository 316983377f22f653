import MartletEtcdGateway
import MartletRuntime
import Testing

@Suite struct AddressTests {
    @Test func anAddressHasEndpointsAndAName() throws {
        let address = try EtcdAddress("etcd://a:2379,10.0.0.1,[::1]:5/orders")
        #expect(address.endpoints.map(\.description) == ["a:2379", "10.0.0.1:2379", "[::1]:5"])
        #expect(address.name == "orders" && address.prefix == "/martlet/orders/" && !address.usesTLS)
        #expect(try EtcdAddress("etcds://a/x").usesTLS)
    }

    @Test(arguments: [
        ("http://a:2379/x", "does not begin with"), ("etcd://a:2379", "name of the cluster is missing"),
        ("etcd://a:2379/", "name of the cluster is missing"), ("etcd://a:2379/x/y", "only letters"),
        ("etcd:///x", "a host is missing"), ("etcd://a:1,,b:2/x", "a host is missing"),
        ("etcd://a:99999/x", "'a:99999' is not HOST:PORT"), ("etcd://a:0/x", "is not HOST:PORT"),
        ("", "does not begin"),
    ])
    func aWrongAddressIsExplained(text: String, reason: String) {
        let error = #expect(throws: EtcdAddressError.self) { try EtcdAddress(text) }
        #expect(error?.description.contains(reason) == true, "\(String(describing: error))")
    }
}
