import MartletAdminCore
import MartletMetadata
import Testing

struct AuthorizedOperationsTests {
    @Test func theBitsAreThoseThatBrokersSet() {
        for operation in AuthorizedOperations.Operation.allCases {
            let allowing = AclOperation.allCases.filter {
                AuthorizedOperations(1 << Int32($0.rawValue)).allows(operation)
            }
            #expect(allowing.map { "\($0)" } == ["\(operation)"])
        }
    }

    @Test func anOmittedFieldForbidsNothing() {
        #expect(AuthorizedOperations(.min).allows(.write))
        #expect(!AuthorizedOperations(0).allows(.write))
    }
}
