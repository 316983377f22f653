import MartletEtcdStore
import MartletHTTPClient

/// A watch: one request whose response is a JSON object in each line, and does not end by itself.
final class GatewayWatch: EtcdWatch {
    /// The largest line that is taken, in bytes. An entry has up to 1.2 MiB, and a line may have several.
    private static let largestLine = 256 << 20

    private var receive: ((EtcdWatchReport) -> Void)?
    private var exchange: HTTPExchange?
    /// The beginning of a line that is not complete.
    private var line: [UInt8] = []

    init(_ receive: @escaping (EtcdWatchReport) -> Void) { self.receive = receive }

    /// - Parameter failed: runs if the endpoint ends the watch or does not respond.
    func start(_ client: HTTPClient, _ request: HTTPClientRequest, failed: @escaping () -> Void) {
        guard receive != nil else { return }
        exchange = client.send(
            request, stream: { [weak self] part in self?.handle(part) },
            completion: { [weak self] result in
                failed()
                switch result {
                case .success(let httpResponse):
                    self?.end("the response has ended with HTTP status \(httpResponse.status)")
                case .failure(let error): self?.end("\(error)")
                }
            })
    }

    func cancel() {
        receive = nil
        exchange?.cancel()
        exchange = nil
    }

    func end(_ reason: String) {
        let receive = self.receive
        cancel()
        receive?(.ended(reason))
    }

    private func handle(_ part: [UInt8]) {
        var rest = part[...]
        while let end = rest.firstIndex(of: UInt8(ascii: "\n")) {
            let whole = line + rest[..<end]
            line = []
            rest = rest[(end + 1)...]
            guard let report = GatewayResponse.report(whole) else { continue }
            if case .ended(let reason) = report { return self.end(reason) }
            receive?(report)
            guard receive != nil else { return }
        }
        line += rest
        if line.count > GatewayWatch.largestLine { end("a line is too long") }
    }
}
