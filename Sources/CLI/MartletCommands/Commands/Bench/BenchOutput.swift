import MartletAdminCore
import MartletArgumentParsing
import MartletBenchmarking
import MartletCommandSession
import MartletPlainText

extension ClusterSession {
    /// Waits for the benchmark that `start` begins, and prints what it reports.
    func runBenchmark(json: Bool, _ start: (BenchSession) -> Void) throws {
        let outcome = try wait { (completion: @escaping (BenchSession.Outcome) -> Void) in
            start(
                BenchSession(
                    client: client, eventLoop: eventLoop, measuresProgress: !json,
                    report: { self.show($0, json: json) }, finish: completion))
        }
        switch outcome {
        case .success: break
        case .failure: throw ExitCode.failure
        case .interrupted: throw ExitCode.interrupted
        case .notStarted(let error): throw error
        }
    }

    private func show(_ event: BenchSession.Event, json: Bool) {
        switch event {
        case .filling(let records): if !json { terminal.writeError("writing \(counted(records, "record")) first\n") }
        case .progress(let records, let bytes, let latency):
            var text = "\(grouped(Int(records))) records/s, \(tenths(bytes / 1_048_576)) MiB/s"
            if let half = latency.quantile(0.5) {
                text += ", p50 \(durationText(half)), max \(durationText(latency.maximum))"
            }
            terminal.writeError("\(terminal.errorStyle.dim(text))\n")
        case .measured(let report): write(json ? report.jsonLine : report.text)
        case .unread(let records):
            terminal.writeError("error: \(counted(records, "record")) acknowledged but not read in time\n")
        case .failed(let error): report(error)
        case .interruptible(let handler): onInterrupt = handler
        }
    }
}

extension BenchReport {
    var text: String {
        var text = "\(counted(records, "record")) in \(tenths(seconds)) s: "
        text += "\(grouped(Int(recordsPerSecond))) records/s, \(tenths(bytesPerSecond / 1_048_576)) MiB/s\n"
        for (name, distribution) in latencies where distribution.count > 0 {
            let parts =
                distribution.percentiles.map { "\($0.name) \(durationText($0.nanoseconds))" }
                + ["max \(durationText(distribution.maximum))"]
            text += "\(name): \(parts.joined(separator: ", "))\n"
        }
        if failed > 0 { text += "\(counted(failed, "record")) failed\n" }
        return text
    }
}
