import MartletKafkaProtocol
import MartletRuntime

extension RequestContext {
    /// Works on the rows of a busy request, for `EventLoop.timeSlice` in each tick, so that other clients are served in
    /// between. The time counts for the client's quota. If the connection closes, the remaining rows are dropped.
    ///
    /// - Parameter body: may run in a later tick, so it must not read the request's frame.
    package func forEachInSlices<Row>(_ rows: [Row], from first: Int = 0, _ body: @escaping (_ index: Int, Row) -> Void)
    {
        let sliceEnd = MonotonicTime.current() + EventLoop.timeSlice
        for index in first..<rows.count {
            guard index == first || MonotonicTime.current() < sliceEnd else {
                shard.loop.scheduleInLaterTick {
                    guard !session.isClosed else { return }
                    session.usage.resumeTiming()
                    forEachInSlices(rows, from: index, body)
                    session.usage.pauseTiming()
                }
                return
            }
            body(index, rows[index])
        }
    }

    /// Separates the refused rows from the others, in slices. The request is busy from now on, and `completion` has to lead
    /// to its response.
    package func removeRefusedInSlices<Row, RowResponse>(
        _ rows: [Row], refusal: @escaping (Row) -> RowResponse?,
        completion: @escaping (_ kept: [Row], _ refused: [RowResponse]) -> Void
    ) {
        session.beginBusy()
        let collector = ResultCollector<RowResponse?>(count: rows.count) { refusals in
            let kept = zip(rows, refusals).compactMap { row, refusal in refusal == nil ? row : nil }
            let refused = refusals.compactMap { $0 }
            completion(kept, refused)
        }
        forEachInSlices(rows) { index, row in collector.put(refusal(row), at: index) }
    }

    /// Responds with a row for each of `rows`, which are made as by `forEachInSlices`.
    package func respondInSlices<Row, RowResponse, Response: KafkaResponse>(
        _ rows: [Row], row: @escaping (Row) -> RowResponse, response: @escaping ([RowResponse]) -> Response
    ) {
        let respond: (Response) -> Void = respondLater()
        let collector = ResultCollector<RowResponse>(count: rows.count) { respond(response($0)) }
        forEachInSlices(rows) { index, requested in collector.put(row(requested), at: index) }
    }
}
