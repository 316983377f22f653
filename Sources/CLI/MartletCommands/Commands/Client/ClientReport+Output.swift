import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletPlainText
import MartletServerAdmin

extension ClusterSession {
    /// Like `call`, but it explains what Kafka's brokers lack.
    func callForClientReports<Value>(_ operation: (@escaping AdminCompletion<Value>) -> Void) throws -> Value {
        do {
            return try call(operation)
        } catch let error as ClientError where error.code == .unsupportedVersion {
            throw CommandFailure("these brokers do not report their clients")
        }
    }

    /// - Returns: false if nothing more can be written.
    @discardableResult
    func show(_ report: ClientReport, json: Bool) -> Bool {
        write(json ? report.jsonLine : report.text(style: terminal.outputStyle))
    }
}

extension ClientReport {
    fileprivate func text(style: Style) -> String {
        var paragraphs = hints.map { "\(style.yellow("hint")): \($0.what)\n\($0.advice)\n" }
        if !brokerFigures.isEmpty {
            let heading = style.bold("What the brokers see, in about the last minute")
            paragraphs.append("\(heading)\n\(Self.table(of: brokerFigures))")
        }
        for instance in instances {
            let owner = instance.user.map { " of \($0)" } ?? ""
            let source = "\(instance.reported.software)\(owner) on \(instance.reported.host)".onOneLine
            var text = style.bold("What \(source) has reported, \(Waiting.text(instance.ageMs)) ago") + "\n"
            if !instance.figures.isEmpty { text += Self.table(of: instance.figures) }
            if let remark = instance.remark { text += "\(remark.onOneLine)\n" }
            paragraphs.append(text)
        }
        if omittedInstances > 0 { paragraphs.append("\(counted(omittedInstances, "instance")) not shown.\n") }
        let watch = watchRemainingMs.map { " The watch ends in \(Waiting.text($0))." } ?? ""
        paragraphs.append("\(status)\(watch)\n")
        return paragraphs.joined(separator: "\n")
    }

    private static func table(of figures: [FigureRow]) -> String {
        var table = TextTable(["figure", "value", "note"], indentation: 2, overflow: .wrap)
        for figure in figures { table.append([figure.title, figure.text, figure.note ?? ""]) }
        return table.fitted
    }
}
