import Testing

struct ModuleReadmeTests {
    @Test func everyModuleExplainsItself() {
        for (module, folder) in Repository.modules {
            let lines = Repository.text(of: "\(folder)/README.md").split(separator: "\n")
            #expect(lines.first == "# \(module)")
            #expect(lines.count >= 2, "\(folder)/README.md says nothing about \(module)")
        }
    }
}
