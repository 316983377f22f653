import MartletBytes
import MartletClocks
import MartletMetadata
import MartletTestSupport
import Testing

@testable import MartletBrokerHealth

@Suite struct SymptomDetectorTests {
    private typealias Own = SymptomDetector.OwnMeasurements

    private static let healthy = Own(threadDelay: 1, diskStall: 0, longestProbe: 5, syncTime: 2, load: DiskLoad())

    private func symptom(
        _ detector: inout SymptomDetector, silence: Interval = 0, hasResponded: Bool = true,
        report: HealthReport? = nil, own: Own = healthy, now: MonotonicTime = 0
    ) -> Symptom? {
        let peer = PeerObservation(id: 2, epoch: 7, silence: silence, hasResponded: hasResponded, report: report)
        return detector.examine([peer], own: own, now: now).first?.symptom
    }

    @Test func aStallIsASymptomFromItsLimitOn() {
        var detector = SymptomDetector()
        #expect(symptom(&detector, silence: 749, report: HealthReport(shardStall: 749, diskStall: 749)) == nil)
        #expect(symptom(&detector, silence: 750) == .unresponsive)
        #expect(symptom(&detector, report: HealthReport(shardStall: 750)) == .stalledShard)
        #expect(symptom(&detector, report: HealthReport(diskStall: 750)) == .stalledDisk)
    }

    @Test func aFirstResponseMayTakeLonger() {
        var detector = SymptomDetector()
        #expect(symptom(&detector, silence: 9_999, hasResponded: false) == nil)
        #expect(symptom(&detector, silence: 10_000, hasResponded: false) == .unresponsive)
    }

    @Test func aBrokerThatWasPausedItselfAccusesNobodyForAWhile() {
        var detector = SymptomDetector()
        var paused = Self.healthy
        paused.threadDelay = 2_000
        let stalled = HealthReport(shardStall: 2_000, diskStall: 2_000)
        #expect(symptom(&detector, silence: 2_000, report: stalled, own: paused, now: 0) == nil)
        #expect(symptom(&detector, silence: 4_000, now: 2_000) == nil)
        #expect(symptom(&detector, silence: 4_001, now: 2_001) == .unresponsive)
    }

    @Test func aBrokerWhoseOwnDiskStallsOrIsUntriedAccusesNobody() {
        var detector = SymptomDetector()
        var own = Self.healthy
        own.diskStall = nil
        #expect(symptom(&detector, silence: 1_000, own: own, now: 0) == nil)
        own.diskStall = 800
        #expect(symptom(&detector, silence: 1_800, report: HealthReport(shardStall: 1_800), own: own, now: 800) == nil)
        #expect(symptom(&detector, silence: 3_800, now: 2_800) == nil)
        #expect(symptom(&detector, silence: 3_801, now: 2_801) == .unresponsive)
    }

    @Test func slowSyncsHaveToLast() {
        var detector = SymptomDetector()
        let slow = HealthReport(syncTime: 200)
        #expect(symptom(&detector, report: slow, now: 0) == nil)
        #expect(symptom(&detector, report: HealthReport(syncTime: 99), now: 1_000) == nil)
        #expect(symptom(&detector, report: slow, now: 2_000) == nil)
        #expect(symptom(&detector, report: slow, now: 3_999) == nil)
        #expect(symptom(&detector, report: slow, now: 4_000) == .slowDisk)
    }

    @Test(arguments: [
        Own(threadDelay: 1, diskStall: 0, longestProbe: 201, syncTime: 41, load: DiskLoad()),
        Own(threadDelay: 1, diskStall: 0, longestProbe: 0, syncTime: nil, load: DiskLoad()),
    ])
    func aDiskIsJudgedOnlyBesideOneThatIsKnownToBeBetter(own: SymptomDetector.OwnMeasurements) {
        var detector = SymptomDetector()
        let report = HealthReport(diskStall: 1_000, syncTime: 200)
        #expect(symptom(&detector, report: report, own: own, now: 0) == nil)
        #expect(symptom(&detector, report: report, own: own, now: 9_000) == nil)
    }

    @Test(arguments: [(100, 10), (2, 500), (1, 800), (0, 800)])
    func aSaturatedDiskIsJudgedByItsRate(mebibytesPerSecond: Int, syncTimeMs: Int) {
        var history = ProbeHistory()
        for second in 0..<5 {
            history.add(
                800, storedBytes: (second * mebibytesPerSecond) << 20, bulkTime: 0, now: .zero + .seconds(Int64(second))
            )
        }
        #expect(history.syncTime(isSaturated: true) == .milliseconds(Int64(syncTimeMs)))
        #expect(history.syncTime(isSaturated: false) == 800)
    }

    /// The other disk stores 8 MiB a second.
    @Test(arguments: [(8, 100, true), (4, 250, true), (3, 100, false), (8, 500, false)])
    func aLoadedDiskIsSlowOnlyBesideOneThatStoresAsMuchWithTimeToSpare(mebibytes: Int, bulkMs: Int, isSlow: Bool) {
        var history = ProbeHistory()
        for second in 0..<5 {
            history.add(
                2, storedBytes: (second * mebibytes) << 20, bulkTime: .milliseconds(Int64(second * bulkMs)),
                now: .zero + .seconds(Int64(second)))
        }
        var own = Self.healthy
        own.load = history.load
        var detector = SymptomDetector()
        let report = HealthReport(syncTime: 300, bytesPerSecond: 8 << 20)
        #expect(symptom(&detector, report: report, own: own, now: 0) == nil)
        #expect(symptom(&detector, report: report, own: own, now: 2_000) == (isSlow ? .slowDisk : nil))
    }

    @Test func theMedianOfProbesIgnoresSingleOnes() {
        var history = ProbeHistory()
        for time: Interval in [2, 900] { history.add(time, storedBytes: 0, bulkTime: 0, now: 0) }
        #expect(history.median == nil)
        for time: Interval in [3, 1, 800] { history.add(time, storedBytes: 0, bulkTime: 0, now: 0) }
        #expect(history.median == 3)
        #expect(history.longest == 900)
        history.add(700, storedBytes: 0, bulkTime: 0, now: 0)
        #expect(history.median == 700)
        history.add(nil, storedBytes: 0, bulkTime: 0, now: 0)
        #expect(history.median == nil)
    }
}
