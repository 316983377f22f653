import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletRuntime

/// Keeps a `TopView` up to date on the screen. While brokers are away it shows the last sample, and why.
final class TopRun {
    private let session: ClusterSession
    private let screen: FullScreen
    private let interval: Interval
    private var view: TopView { didSet { draw() } }
    private var size = (columns: 80, rows: 24)

    init(_ view: TopView, every interval: Interval, on screen: FullScreen, _ session: ClusterSession) {
        self.view = view
        self.interval = interval
        self.screen = screen
        self.session = session
    }

    /// Returns when the user quits.
    func run() throws {
        session.client.onConnectionChange = { [self] change in
            if case .failed(let address, let reason) = change { view.failure = "\(address): \(reason)" }
        }
        session.eventLoop.schedule(after: interval, sample)
        draw()
        while true {
            try session.sleep(for: .milliseconds(100))
            for key in screen.readKeys() {
                if key == "q" { return }
                if key == "a" { view.sections = TopView.Section.allCases }
                if let section = TopView.Section(rawValue: key) { view.sections = [section] }
            }
            if let now = Terminal.size, now != size { draw() }
        }
    }

    private func sample() {
        session.admin.sampleActivity(after: view.activity) { [self] result in
            view.update(result, at: session.eventLoop.wallTime)
            session.eventLoop.schedule(after: interval, sample)
        }
    }

    private func draw() {
        guard !session.isClosed else { return }
        size = Terminal.size ?? size
        screen.show(view.lines(width: size.columns, height: max(size.rows, 1)))
    }
}
