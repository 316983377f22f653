import MartletAdminCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletServerAdmin
import Testing

struct ChangeResultTests {
    private func combine(_ codes: [ErrorCode], expectedCount: Int) -> ErrorCode? {
        ChangeResult(combining: codes.map { ChangeResult($0, nil) }, expectedCount: expectedCount)?.errorCode
    }

    @Test func aSuccessNeedsOneRowForEachChange() {
        #expect(combine([.none, .none], expectedCount: 2) == ErrorCode.none)
        #expect(combine([], expectedCount: 0) == ErrorCode.none)
        #expect(combine([], expectedCount: 1) == nil)
        #expect(combine([.none], expectedCount: 2) == nil)
        #expect(combine([.none, .none], expectedCount: 1) == nil)
    }

    @Test func theFirstErrorIsReportedEvenIfRowsAreMissing() {
        #expect(combine([.none, .policyViolation, .invalidRequest], expectedCount: 3) == .policyViolation)
        #expect(combine([.notController], expectedCount: 2) == .notController)
    }

    @Test(arguments: [ErrorCode.none, .unknownServerError]) func aRemovalOfAclsHasTheErrorOfItsRules(code: ErrorCode) {
        var rule = DeleteAclsResponse.DeleteAclsMatchingAcl()
        rule.errorCode = code
        var filter = DeleteAclsResponse.DeleteAclsFilterResult()
        filter.matchingAcls = [rule]
        var response = DeleteAclsResponse()
        response.filterResults = [filter]
        #expect(response.changeResult(filterCount: 1)?.errorCode == code)
    }
}
