import MartletKafkaProtocol
import MartletRuntime

extension RequestContext {
    /// Works on the rows of a busy request, for `EventLoop.timeSlice` in each tick, so that other clients are served in
    /// between. The time counts for the client's quota. If the connection closes, the remaining rows are dropped.
    ///
    /// - Parameters:
    ///   - body: may run in a later tick, so it must not read the request's frame.
    ///   - completion: runs after the last row.
    package func forEachInSlices<Row>(
        _ rows: [Row], from first: Int = 0, _ body: @escaping (_ index: Int, Row) -> Void,
        completion: @escaping () -> Void = {}
    ) {
        let sliceEnd = MonotonicTime.current() + EventLoop.timeSlice
        for index in first..<rows.count {
            guard index == first || MonotonicTime.current() < sliceEnd else {
                shard.loop.scheduleInLaterTick {
                    guard !session.isClosed else { return }
                    session.usage.resumeTiming()
                    forEachInSlices(rows, from: index, body, completion: completion)
                    session.usage.pauseTiming()
                }
                return
            }
            body(index, rows[index])
        }
        completion()
    }

    /// Separates the refused rows from the others, in slices. The request is busy from now on, and `completion` has to lead
    /// to its response.
    package func removeRefusedInSlices<Row, RowResponse>(
        _ rows: [Row], refusal: @escaping (Row) -> RowResponse?,
        completion: @escaping (_ kept: [Row], _ refused: [RowResponse]) -> Void
    ) {
        session.beginBusy()
        var kept: [Row] = []
        var refused: [RowResponse] = []
        forEachInSlices(rows) { _, row in
            if let response = refusal(row) { refused.append(response) } else { kept.append(row) }
        } completion: {
            completion(kept, refused)
        }
    }

    /// Responds with a row for each of `rows`, which are made as by `forEachInSlices`.
    package func respondInSlices<Row, RowResponse, Response: KafkaResponse>(
        _ rows: [Row], row: @escaping (Row) -> RowResponse, response: @escaping ([RowResponse]) -> Response
    ) {
        let respond: (Response) -> Void = respondLater()
        var responses: [RowResponse] = []
        responses.reserveCapacity(rows.count)
        forEachInSlices(rows) { _, requested in
            responses.append(row(requested))
        } completion: {
            respond(response(responses))
        }
    }
}
