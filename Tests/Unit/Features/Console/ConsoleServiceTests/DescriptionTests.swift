import MartletHTTPServer
import MartletTextFormats
import Testing

@testable import MartletConsoleService

@Suite struct DescriptionTests {
    @Test func openAPIHasExactlyTheEndpointsAndTheirParameters() throws {
        let description = try JSON(try #require(ConsoleHTTP.file(at: "/api/v1/openapi.json")))
        func resolve(_ json: JSON?) -> JSON? {
            json?["$ref"]?.stringValue?.split(separator: "/").dropFirst().reduce(description as JSON?) {
                $0?[String($1)]
            } ?? json
        }
        var described: [String: Set<String>] = [:]
        for path in description["paths"]?.members ?? [] {
            for operation in path.value.members ?? [] {
                let query = (operation.value["parameters"]?.elements ?? []).compactMap(resolve).filter {
                    $0["in"] == .string("query")
                }
                let body = resolve(operation.value["requestBody"]?["content"]?["application/json"]?["schema"])?[
                    "properties"]?.members
                described["\(operation.name.uppercased()) \(path.name)"] =
                    Set(query.compactMap { $0["name"]?.stringValue }).union(body?.map(\.name) ?? [])
            }
        }
        for endpoint in Endpoint.all {
            #expect(
                described.removeValue(forKey: "\(endpoint.method.rawValue) \(endpoint.path)")
                    == Set(endpoint.parameters))
        }
        for step in SingleSignOnRequest.Step.allCases {
            #expect(described.removeValue(forKey: "\(step.method.rawValue) \(step.path)") == Set(step.parameters))
        }
        #expect(described.isEmpty)
    }
}
