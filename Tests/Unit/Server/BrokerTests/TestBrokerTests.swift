import MartletKafkaMessages
import MartletKafkaProtocol
import MartletTesting
import Testing

/// Tests of `TestBroker`, which other packages use in their tests.
@Suite struct TestBrokerTests {
    private func value(of key: String, in broker: TestBroker) throws -> String? {
        var resource = DescribeConfigsRequest.DescribeConfigsResource()
        resource.resourceType = 4
        resource.resourceName = "1"
        resource.configurationKeys = [key]
        var request = DescribeConfigsRequest()
        request.resources = [resource]
        return try WireClient(port: broker.port).call(request, version: 4).results.first?.configs.first?.value
    }

    @Test(arguments: [([:], "0"), (["group.initial.rebalance.delay.ms": "500"], "500")])
    func theFirstMemberOfAGroupReadsAtOnceUnlessToldOtherwise(settings: [String: String], delay: String) throws {
        let broker = try TestBroker(settings: settings)
        defer { broker.stop() }
        #expect(try value(of: "group.initial.rebalance.delay.ms", in: broker) == delay)
    }
}
