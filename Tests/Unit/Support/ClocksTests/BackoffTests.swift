import MartletBytes
import MartletClocks
import Testing

struct BackoffTests {
    @Test func waitsDoubleUpToTheMaximumAndStartAgain() {
        var generator = SeededGenerator(seed: 1)
        var backoff = Backoff(initial: .milliseconds(50), maximum: .seconds(1))
        let expected: [Double] = [50, 100, 200, 400, 800, 1_000, 1_000]
        for base in expected {
            let wait = Double(backoff.next(using: &generator).nanoseconds) / 1e6
            #expect(wait >= base * 0.8 && wait <= base * 1.2)
        }
        for _ in 0..<100 { _ = backoff.next(using: &generator) }
        #expect(backoff.next(using: &generator) <= .milliseconds(1_200))
        backoff.reset()
        #expect(backoff.next(using: &generator) <= .milliseconds(60))
    }

    @Test func waitsWithoutJitterAreExact() {
        var backoff = Backoff(initial: .milliseconds(50), maximum: .milliseconds(300))
        let waits = (0..<5).map { _ in backoff.next().milliseconds }
        #expect(waits == [50, 100, 200, 300, 300])
    }

    @Test func noWaitOverflows() {
        var generator = SeededGenerator(seed: 1)
        var backoff = Backoff(initial: .seconds(1), maximum: .forever)
        #expect(backoff.wait(afterFailures: .max) == .forever)
        for _ in 0..<100 { #expect(backoff.next(using: &generator) > .zero) }
    }
}
