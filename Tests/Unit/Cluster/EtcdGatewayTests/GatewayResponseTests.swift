import MartletEtcdStore
import MartletHTTPClient
import MartletTextFormats
import Testing

@testable import MartletEtcdGateway

/// Responses as etcd 3.4.23 and 3.6.16 give them.
@Suite struct GatewayResponseTests {
    private func error(_ status: Int, _ text: String) -> GatewayError? {
        do throws(GatewayError) {
            _ = try GatewayResponse.json(HTTPClientResponse(status: status, body: Array(text.utf8)))
            return nil
        } catch {
            return error
        }
    }

    @Test func errorsAreToldApartByTheirCodes() {
        let full = "etcdserver: mvcc: database space exceeded"
        #expect(error(429, #"{"error":"\#(full)","code":8,"message":"\#(full)"}"#) == .other(.full(full)))
        let large = "etcdserver: request is too large"
        #expect(error(400, #"{"error":"\#(large)","code":3,"message":"\#(large)"}"#) == .other(.tooLarge(large)))
        let token = "etcdserver: invalid auth token"
        #expect(error(401, #"{"error":"\#(token)","code":16,"message":"\#(token)"}"#) == .token(token))
        #expect(error(400, #"{"message":"etcdserver: user name is empty","code":3}"#) != nil)
        let late = "etcdserver: request timed out"
        #expect(error(503, #"{"error":"\#(late)","code":14,"message":"\#(late)"}"#) == .other(.noResponse(late)))
        guard case .other(.noResponse)? = error(502, "<html>") else {
            Issue.record("a response without JSON tells nothing")
            return
        }
    }

    @Test(arguments: ["NOSPACE", "CORRUPT"]) func theStatusTellsWhetherEtcdIsFull(alarm: String) throws {
        let json = try JSON(Array(#"{"dbSize":"5","errors":["memberID:7 alarm:\#(alarm) "]}"#.utf8))
        #expect(try GatewayResponse.status(json).alarms.contains("NOSPACE") == (alarm == "NOSPACE"))
    }

    @Test func watchesReportPutsAndTheirEnd() {
        func report(_ text: String) -> EtcdWatchReport? { GatewayResponse.report(Array(text.utf8)) }
        #expect(report(#"{"result":{"header":{"revision":"4"},"created":true}}"#) == nil)
        let put = #"{"kv":{"key":"Zm9v","create_revision":"5","mod_revision":"5","version":"1","value":"YmFy"}}"#
        #expect(
            report(#"{"result":{"header":{"revision":"5"},"events":[\#(put)]}}"#)
                == .puts([EtcdValue(key: "foo", value: Array("bar".utf8))]))
        #expect(
            report(#"{"result":{"header":{},"canceled":true,"compact_revision":"9"}}"#) == .ended("compacted up to 9"))
        for text in [
            #"{"error":{"grpc_code":14,"http_code":503,"message":"shut down","http_status":"Service Unavailable"}}"#,
            #"{"error":{"code":14,"message":"shut down"}}"#, "{}", "x",
        ] {
            guard case .ended? = report(text) else {
                Issue.record("\(text) does not end the watch")
                return
            }
        }
    }
}
