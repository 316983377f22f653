import MartletAdminCore
import MartletArgumentParsing
import MartletDiagnostics
import MartletPlainText
import MartletServerAdmin

extension Diagnosis {
    func text(_ style: Style) -> String {
        let width = observations.map(\.subject.count).max() ?? 0
        var text = ""
        for observation in observations {
            let padding = String(repeating: " ", count: width - observation.subject.count)
            text += "\(style.dim(observation.subject))\(padding)  \(observation.state)\n"
        }
        for severity in Finding.Severity.allCases {
            for finding in findings where finding.severity == severity {
                text += "\n\(style.label(severity))  \(style.bold(finding.what))  \(style.dim("[\(finding.code)]"))\n"
                text += "  \(finding.why)\n  \(style.green("fix")) \(finding.fix)\n"
            }
        }
        return text + "\n\(summary)\n"
    }

    private var summary: String {
        if findings.isEmpty { return "no problems were found" }
        return Finding.Severity.allCases.compactMap { severity in
            let count = count(severity)
            return count == 0 ? nil : counted(count, severity.rawValue)
        }.joined(separator: ", ")
    }
}

extension Style {
    fileprivate func label(_ severity: Finding.Severity) -> String {
        switch severity {
        case .error: red(severity.rawValue)
        case .warning: yellow(severity.rawValue)
        case .note: cyan(severity.rawValue)
        }
    }
}
