import MartletRuntime
import Testing

@testable import MartletEtcdGateway

struct LoginTimeoutTests {
    private let usual = Interval.seconds(2)

    @Test func itDoublesWhileLoginsTimeOut() {
        var timeout = LoginTimeout()
        for seconds: Int64 in [2, 4, 8, 16, 16] {
            #expect(timeout.next(requestTimeout: usual) == .seconds(seconds))
            timeout.loginFailed(after: .seconds(seconds))
        }
    }

    @Test func onlyAQuickSuccessShortensIt() {
        var timeout = LoginTimeout()
        timeout.loginSucceeded(after: .seconds(5))
        timeout.loginFailed(after: .milliseconds(1))
        #expect(timeout.next(requestTimeout: usual) == .seconds(10))
        timeout.loginSucceeded(after: .milliseconds(1))
        #expect(timeout.next(requestTimeout: usual) == usual)
    }
}
