import MartletClient

/// Computes the results of a `Recipe` from its whole input, one operator after the other. It uses nothing of MartletStreams.
struct PlainComputation {
    private struct Event {
        var key: String
        var value: Int64
        var time: Int64
        /// The highest time so far in the partition where it has entered its task, or in that of its sender.
        var rank: Int64 = 0
        /// The stream time that it proves, apart from its own time.
        var senderTime: Int64 = 0
        /// For the result of a window, the stream time that has closed that.
        var emissionTime: Int64 = 0
    }

    /// The events of each partition.
    private typealias Partitions = [[Event]]
    private typealias Results = [(key: String, value: String, time: Int64)]

    private let recipe: Recipe
    private let input: RandomInput
    private var lateTimes: [Int64] = []
    /// False once a filter has removed events.
    private var followsSender = true

    static func outcome(of recipe: Recipe, for input: RandomInput) -> Outcome {
        var computation = PlainComputation(recipe: recipe, input: input)
        var stream = computation.read(Recipe.main.name)
        for step in recipe.steps { stream = computation.apply(step, to: stream) }
        let results = computation.end(stream)
        return Outcome(results: results, lateTimes: computation.lateTimes)
    }

    private init(recipe: Recipe, input: RandomInput) {
        self.recipe = recipe
        self.input = input
    }

    private mutating func apply(_ step: Recipe.Step, to stream: Partitions) -> Partitions {
        switch step {
        case .filter:
            followsSender = false
            return stream.map { $0.filter { Recipe.passes($0.value) } }
        case .changeKey:
            return changeKeys(of: stream)
        case .fold:
            return stream.map(fold)
        case .joinTable:
            return stream.map { joinTable($0) }
        case .mergeOther:
            return zip(stream, readOther()).map { ($0 + $1).sorted { $0.rank < $1.rank } }
        case .closeWindows:
            return changeKeys(of: stream.map { sumWindows(of: $0) })
        }
    }

    private mutating func end(_ stream: Partitions) -> Results {
        let size = recipe.size
        switch recipe.ending {
        case .write:
            return stream.joined().map { ($0.key, "\($0.value)", $0.time) }
        case .windows:
            return stream.flatMap { sumWindows(of: $0) }.map { ($0.key, "\($0.time + 1 - size) \($0.value)", $0.time) }
        case .sessions:
            return stream.flatMap { sumSessions(of: $0) }
        case .timers:
            return stream.flatMap(fireTimers)
        case .joinOther:
            let others = Array(readOther().joined())
            return stream.joined().flatMap { left -> Results in
                let matches = others.filter { $0.key == left.key && abs($0.time - left.time) <= size }
                guard !matches.isEmpty else { return [(left.key, "\(left.value) -1", left.time)] }
                return matches.map { (left.key, "\(left.value) \($0.value)", max(left.time, $0.time)) }
            }
        }
    }

    // MARK: Topics

    private func partitioned(_ events: [Event]) -> Partitions {
        (0..<recipe.partitionCount).map { index in
            events.filter { partition(ofKey: Array($0.key.utf8), count: recipe.partitionCount) == index }
        }
    }

    private func read(_ topic: String) -> Partitions {
        let records = input.records.filter { $0.topic == topic }
        return partitioned(records.map { Event(key: $0.key, value: $0.value ?? 0, time: $0.time) }).map { events in
            zip(events, runningMaximum(events.map(\.time))).map { event, time in
                Event(key: event.key, value: event.value, time: event.time, rank: time)
            }
        }
    }

    private func readOther() -> Partitions {
        let other = read(Recipe.other.name)
        return recipe.repartitionsOther ? repartition(other) : other
    }

    private mutating func changeKeys(of stream: Partitions) -> Partitions {
        var changed = stream
        for index in changed.indices {
            for place in changed[index].indices {
                let event = changed[index][place]
                changed[index][place].key = Recipe.newKey(for: event.key, value: event.value)
            }
        }
        defer { followsSender = true }
        return repartition(changed)
    }

    /// The sort is stable, so events with the same sender's time stay in the order of their partitions and offsets.
    private func repartition(_ stream: Partitions) -> Partitions {
        let sent = stream.flatMap { events in
            let emissionTimes = runningMaximum(events.map(\.emissionTime))
            return zip(events, zip(streamTimes(of: events), emissionTimes).map(max)).map { event, time in
                var stamped = event
                stamped.rank = time
                stamped.senderTime = time
                return stamped
            }
        }
        return partitioned(sent.sorted { $0.rank < $1.rank })
    }

    private func runningMaximum(_ times: [Int64]) -> [Int64] {
        times.reduce(into: []) { maxima, time in maxima.append(max(maxima.last ?? 0, time)) }
    }

    /// The stream time at each event.
    private func streamTimes(of events: [Event]) -> [Int64] {
        runningMaximum(events.map { max($0.time, followsSender ? $0.senderTime : 0) })
    }

    // MARK: Operators

    private func fold(_ events: [Event]) -> [Event] {
        var values: [String: Int64] = [:]
        return events.map { event in
            var folded = event
            folded.value = Recipe.mix(event.value, with: values[event.key, default: 0])
            values[event.key] = folded.value
            return folded
        }
    }

    private mutating func joinTable(_ events: [Event]) -> [Event] {
        let rows = input.records.filter { $0.topic == Recipe.table.name }.sorted { $0.time < $1.time }
        var joined: [Event] = []
        for (var event, streamTime) in zip(events, streamTimes(of: events)) {
            guard event.time >= streamTime - Recipe.grace else {
                lateTimes.append(event.time)
                continue
            }
            let row = rows.last { $0.key == event.key && $0.time <= event.time }
            event.value = Recipe.mix(event.value, with: row?.value)
            joined.append(event)
        }
        return joined
    }

    /// The final results, in the order in which their windows close.
    private mutating func sumWindows(of events: [Event]) -> [Event] {
        let times = streamTimes(of: events)
        let lifetime = recipe.size + Recipe.grace
        var sums: [Int64: [String: Int64]] = [:]
        for (event, streamTime) in zip(events, times) {
            let starts = (event.time - recipe.size + 1...event.time).filter { $0 % recipe.advance == 0 }
            let open = starts.filter { $0 + lifetime > streamTime }
            if open != starts { lateTimes.append(event.time) }
            for start in open { sums[start, default: [:]][event.key, default: 0] += event.value }
        }
        return sums.sorted { $0.key < $1.key }.flatMap { start, sums -> [Event] in
            guard let closing = times.first(where: { $0 >= start + lifetime }) else { return [] }
            return sums.sorted { $0.key < $1.key }.map {
                Event(key: $0.key, value: $0.value, time: start + recipe.size - 1, emissionTime: closing)
            }
        }
    }

    private mutating func sumSessions(of events: [Event]) -> Results {
        typealias Session = (key: String, start: Int64, end: Int64, sum: Int64)
        let gap = recipe.size
        var open: [Session] = []
        var results: Results = []
        for (event, streamTime) in zip(events, streamTimes(of: events)) {
            let isReached = { (session: Session) in
                session.key == event.key && (session.start - gap...session.end + gap).contains(event.time)
            }
            let merged = open.filter(isReached).reduce((event.key, event.time, event.time, event.value) as Session) {
                ($0.key, min($0.start, $1.start), max($0.end, $1.end), $0.sum + $1.sum)
            }
            if merged.end + gap + Recipe.grace < streamTime {
                lateTimes.append(event.time)
            } else {
                open = open.filter { !isReached($0) } + [merged]
            }
            let isClosed = { (session: Session) in session.end + gap + Recipe.grace <= streamTime }
            results += open.filter(isClosed).map { ($0.key, "\($0.start) \($0.sum)", $0.end) }
            open.removeAll(where: isClosed)
        }
        return results
    }

    private func fireTimers(_ events: [Event]) -> Results {
        var states: [String: (value: Int64, timer: Int64)] = [:]
        var results: Results = []
        for (event, streamTime) in zip(events, runningMaximum(events.map(\.time))) {
            states[event.key] = (Recipe.mix(event.value, with: states[event.key]?.value), event.time + recipe.size)
            for (key, state) in states where state.timer <= streamTime {
                results.append((key, "\(state.value)", state.timer))
                states[key] = nil
            }
        }
        return results
    }
}
