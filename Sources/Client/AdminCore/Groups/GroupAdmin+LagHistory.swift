import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletTextFormats

/// A group's lag over the last 24 hours, as its coordinator has sampled it. Times are in milliseconds since 1970.
package struct LagTimeline: Equatable, Sendable {
    package struct Sample: Equatable, Sendable {
        package let time: Int64
        /// Records; nil if no sample was taken.
        package let lag: Int64?
    }

    /// A period in which the lag was far above its usual level.
    package struct Episode: Equatable, Sendable {
        /// The last sample with the usual lag; nil if the history begins within the episode.
        package let beganAfter: Int64?
        /// The first sample of the episode.
        package let beganBy: Int64
        package let peakTime: Int64
        package let peakLag: Int64
        /// The first sample with the usual lag again; nil if the episode goes on.
        package let endedBy: Int64?
    }

    /// Milliseconds between two samples.
    package let interval: Int64
    /// From the oldest sample that was taken until now. It is empty if none was.
    package let samples: [Sample]
    package let episodes: [Episode]

    fileprivate init(_ row: DescribeLagResponse.LagHistory) {
        interval = row.intervalMs
        let all = row.lags.enumerated().map { index, lag in
            Sample(time: row.startTimeMs &+ Int64(index) &* row.intervalMs, lag: lag < 0 ? nil : lag)
        }
        samples = Array(all.drop { $0.lag == nil })
        episodes = row.episodes.map { episode in
            Episode(
                beganAfter: episode.beganAfterMs < 0 ? nil : episode.beganAfterMs, beganBy: episode.beganByMs,
                peakTime: episode.peakTimeMs, peakLag: episode.peakLag,
                endedBy: episode.endedByMs < 0 ? nil : episode.endedByMs)
        }
    }
}

extension GroupAdmin {
    /// Reads a group's lag history. That needs the permission to describe the group, and each topic in the history.
    ///
    /// - Parameter completion: gets nil if the coordinator keeps no history.
    package func lagTimeline(of group: String, completion: @escaping AdminCompletion<LagTimeline?>) {
        let request = DescribeLagRequest(groups: [group])
        client.sendToCoordinator(
            of: .group(group), request, refusal: { $0.groups.first?.errorCode ?? .none }
        ) { result in
            if case .failure(let error) = result, error.code == .unsupportedVersion { return completion(.success(nil)) }
            completion(result.flatMap { Self.timeline(of: group, in: $0) })
        }
    }

    private static func timeline(of group: String, in response: DescribeLagResponse)
        -> Result<LagTimeline?, ClientError>
    {
        guard let row = response.groups.first else { return .failure(.leftOut(group)) }
        guard row.errorCode == .none else {
            return .failure(ClientError(row.errorCode, doing: "reading the lag history of group \(group)"))
        }
        return .success(row.intervalMs > 0 ? LagTimeline(row) : nil)
    }
}

extension LagTimeline: JSONRepresentable {
    package var json: JSON {
        let samples = samples.map { JSON(members: ["time": .integer($0.time), "lag": .nullable($0.lag)]) }
        return JSON(members: [
            "intervalMs": .integer(interval), "samples": .array(samples), "episodes": .array(episodes.map(\.json)),
        ])
    }
}

extension LagTimeline.Episode: JSONRepresentable {
    package var json: JSON {
        JSON(members: [
            "beganAfter": .nullable(beganAfter), "beganBy": .integer(beganBy), "peakTime": .integer(peakTime),
            "peakLag": .integer(peakLag), "endedBy": .nullable(endedBy),
        ])
    }
}
