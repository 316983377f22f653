import MartletLogStorage
import MartletPartitions
import MartletRuntime

/// Looks up the timestamps of records. A few at a time, so that requests do not have to wait for all of them.
final class RecordTimeSearch {
    private static let placesAtATime = 16

    private let loop: EventLoop
    private let topics: TopicTable
    private var rest: ArraySlice<GroupLag.Place>
    private var underWay = 0
    private var found: [GroupLag.Place: Int64] = [:]
    private let reply: ([GroupLag.Place: Int64]) -> Void

    /// - Parameter reply: gets the timestamps of all places whose partitions are in `topics`, in milliseconds since
    ///   1970; -1 if there is none.
    init(
        _ loop: EventLoop, _ topics: TopicTable, _ places: [GroupLag.Place],
        _ reply: @escaping ([GroupLag.Place: Int64]) -> Void
    ) {
        self.loop = loop
        self.topics = topics
        rest = places[...]
        self.reply = reply
    }

    func goOn() {
        let places = rest.prefix(RecordTimeSearch.placesAtATime)
        guard !places.isEmpty else { return reply(found) }
        rest = rest.dropFirst(places.count)
        underWay = places.count
        for place in places { look(place) }
    }

    private func look(_ place: GroupLag.Place) {
        guard let hosted = topics.hosted(place.topic, place.partition) else { return end() }
        hosted.tiering.findTimestamp(from: place.offset) { outcome in
            // After an error the place is left out, so that the next round looks it up again.
            if case .success(let time) = outcome { self.found[place] = time ?? -1 }
            self.end()
        }
    }

    private func end() {
        underWay -= 1
        guard underWay == 0 else { return }
        guard !rest.isEmpty else { return reply(found) }
        loop.schedule(after: .milliseconds(1)) { self.goOn() }
    }
}
