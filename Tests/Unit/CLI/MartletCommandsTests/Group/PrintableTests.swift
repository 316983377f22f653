import Testing

@testable import MartletCommands
@testable import MartletPlainText

struct PrintableTests {
    @Test(arguments: [
        ("billing", "billing"), ("a\nb", #"a\u000ab"#), ("\u{1b}[2J", #"\u001b[2J"#), ("카프카 é", "카프카 é"),
        ("a\r\nb\u{2028}", #"a\u000d\u000ab\u2028"#), ("", ""),
    ]) func controlCharactersAreEscaped(name: String, shown: String) {
        #expect(name.printable == shown)
    }

    @Test func aNameOnOneLineKeepsItsOtherCharacters() {
        #expect("a\r\nb\tc\u{1b}".onOneLine == #"a\u000d\u000ab\u0009c"# + "\u{1b}")
    }

    @Test func aTableOnATerminalIsAlignedWithItsEscapes() {
        var table = TextTable(["group", "lag"])
        table.append(["a\u{1b}", "3"])
        #expect(table.layout(width: 80).lines == ["group    lag", #"a\u001b  3"#])
        #expect(table.text == "group  lag\na\u{1b}     3\n")
    }
}
