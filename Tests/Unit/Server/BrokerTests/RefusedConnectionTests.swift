import MartletKafkaProtocol
import MartletRuntime
import Testing

@testable import MartletBrokerCore

@Suite struct RefusedConnectionTests {
    private let start = MonotonicTime(nanoseconds: 0)

    @Test func aFloodDisplacesItsOwnCandidates() {
        var reserve = ConnectionReserve<String>(descriptors: 16)
        reserve.add("broker", ordinal: 0, host: "10.0.0.1")
        var displaced: [String?] = []
        for number in UInt64(1)...5 {
            displaced.append(reserve.makeRoom())
            reserve.add("flood \(number)", ordinal: number, host: "10.0.0.7")
        }
        #expect(displaced == [nil, nil, nil, "flood 1", "flood 2"])
        #expect(reserve.removeCandidate(0) == "broker")
    }

    @Test func brokersKeepTheirRoom() {
        var reserve = ConnectionReserve<String>(descriptors: 16)
        for _ in 0..<3 { reserve.brokerConnected() }
        reserve.add("silent", ordinal: 1, host: "10.0.0.7")
        #expect(reserve.makeRoom() == "silent")
        reserve.brokerConnected()
        #expect(reserve.isFullOfBrokers)
        reserve.brokerDisconnected()
        #expect(!reserve.isFullOfBrokers)
    }

    @Test func administratorsDisplaceEachOtherAndLeaveRoomForBrokers() {
        var reserve = ConnectionReserve<String>(descriptors: 16)
        var displaced: [String?] = []
        for number in UInt64(1)...4 {
            #expect(reserve.makeRoom() == nil)
            reserve.add("admin \(number)", ordinal: number, host: "10.0.0.7")
            displaced.append(reserve.seatAdministrator(number))
        }
        #expect(displaced == [nil, nil, "admin 1", "admin 2"])
        for _ in 0..<2 { reserve.brokerConnected() }
        #expect(reserve.makeRoom() == "admin 3")
        reserve.brokerConnected()
        reserve.administratorDisconnected(4)
        #expect(!reserve.isCrowded)
    }

    @Test func anAddressIsLoggedOnceAMinuteWithAllItsRefusals() {
        var table = RefusedConnectionTable()
        table.add(host: "10.0.0.7", limit: .address, count: 1, at: start)
        #expect(table.takeLines(at: start).map(\.unloggedCount) == [1])
        for _ in 0..<5 { table.add(host: "10.0.0.7", limit: .address, count: 1, at: start + .seconds(1)) }
        #expect(table.takeLines(at: start + .seconds(59)).isEmpty)
        #expect(table.takeLines(at: start + .seconds(60)).map(\.unloggedCount) == [5])
        #expect(table.entries.map(\.count) == [6])
        table.expire(at: start + .seconds(3_601))
        #expect(table.entries.isEmpty)
    }

    @Test func manyAddressesDoNotHideTheBusiestOne() {
        var table = RefusedConnectionTable()
        for number in 0..<300 {
            table.add(host: "10.0.1.\(number)", limit: .total, count: 1, at: start)
            table.add(host: "10.0.0.7", limit: .total, count: 1, at: start)
        }
        #expect(table.entries.count == RefusedConnectionTable.maximumEntries)
        let lines = table.takeLines(at: start)
        #expect(lines.count == RefusedConnectionTable.maximumLines)
        #expect(lines.first?.unloggedCount == 300)
    }

    @Test func anEstimateRisesAtOnceAndFallsByHalves() {
        var sizes = ResponseSizes()
        #expect(sizes.estimate(for: .listGroups, requestBytes: 10) == 1 << 20)
        sizes.record(bytes: 2 << 20, of: .listGroups)
        #expect(sizes.estimate(for: .listGroups, requestBytes: 10) == 8 << 20)
        sizes.record(bytes: 10, of: .listGroups)
        #expect(sizes.estimate(for: .listGroups, requestBytes: 10) == 4 << 20)
    }
}
