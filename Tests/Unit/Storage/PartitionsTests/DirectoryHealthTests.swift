import MartletBytes
import Testing

@testable import MartletPartitions

@Suite struct DirectoryHealthTests {
    @Test func thatThereIsNoneIsToldNowAndThenAndThatThereIsSomeOnce() {
        var health = DirectoryHealth(count: 1)
        func check(_ step: (inout DirectoryHealth) -> Bool, tells expected: Bool, _ why: Comment) {
            let tells = step(&health)
            #expect(tells == expected, why)
        }
        check({ $0.written(0) }, tells: false, "there was space")
        check({ $0.lacked(0) }, tells: true, "the first that finds none")
        check({ $0.lacked(0) }, tells: false, "told a moment ago")
        check({ $0.reminded(0) }, tells: false, "nothing was written")
        check({ $0.lacked(0) }, tells: true, "told again")
        check({ $0.written(0) }, tells: false, "others may still fail")
        check({ $0.lacked(0) }, tells: false, "as this one did")
        check({ $0.reminded(0) }, tells: false, "the last one failed")
        check({ $0.written(0) }, tells: true, "there is space")
        check({ $0.written(0) }, tells: false, "told already")
        check({ $0.lacked(0) }, tells: true, "none anew")
        check({ $0.written(0) }, tells: false, "perhaps not for long")
        check({ $0.reminded(0) }, tells: true, "it has lasted")
    }
}
