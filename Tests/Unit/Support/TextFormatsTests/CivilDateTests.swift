import MartletTextFormats
import Testing

struct CivilDateTests {
    @Test(arguments: [
        [1970, 1, 1, 0], [1969, 12, 31, -1], [2000, 2, 29, 11_016], [0, 1, 1, -719_528], [9999, 12, 31, 2_932_896],
    ])
    func datesAndDayNumbersAgree(numbers: [Int]) throws {
        let date = try #require(CivilDate(year: numbers[0], month: numbers[1], day: numbers[2]))
        #expect(date.daysSince1970 == numbers[3])
        #expect(CivilDate(daysSince1970: numbers[3]) == date)
    }

    @Test func impossibleDatesAreRejected() {
        #expect(CivilDate(year: 1900, month: 2, day: 29) == nil)
        #expect(CivilDate(year: 2026, month: 4, day: 31) == nil)
        #expect(CivilDate(year: .max, month: 1, day: 1) == nil)
        for days in [Int.min, .max, 1 << 42] { #expect(CivilDate(daysSince1970: days) == nil) }
    }
}
