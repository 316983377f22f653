import Bytes
import HTTPClient
import KafkaClientCore
import KafkaConnections
import KafkaProtocol
import Mirroring
import Partitions
import RegistryService
import Runtime
import SASL
import SchemaRegistry
import TextFormats

/// The result of reading the source's schemas.
enum SourceSchemas {
    /// The image is the same for as long as the revision is.
    case read(RegistryImage, revision: Int64)
    /// There are none, or they may not be read, which the remark says.
    case absent(remark: String?)
    case failed(String)
}

protocol SchemaSource: AnyObject {
    /// - Parameter isThorough: whether every change must be found now, even if that costs more.
    func read(isThorough: Bool, then: @escaping (SourceSchemas) -> Void)
    func close()
}

/// Follows the source's `_schemas`. Without new records a reading costs two requests.
final class SchemasTopicSource: SchemaSource {
    private static let partition = TopicPartition(topic: TopicSelection.schemasTopic, partition: 0)
    private static let fetchBytes: Int32 = 4 << 20
    private static let maximumSchemas = 500_000

    private let client: Client
    private let loop: EventLoop
    private let workers: RegistryWorkers
    private var known: (topicID: UUID, replay: RegistryReplay)?
    private var revision: Int64 = 0

    init(_ client: Client, on loop: EventLoop, _ workers: RegistryWorkers) {
        (self.client, self.loop, self.workers) = (client, loop, workers)
    }

    func close() { known = nil }

    func read(isThorough: Bool, then: @escaping (SourceSchemas) -> Void) {
        let name = SchemasTopicSource.partition.topic
        client.describeCluster(topics: [name]) { [self] result in
            switch result.map({ ($0.topics[name], $0.topicErrors[name] ?? .unknownTopicOrPartition) }) {
            case .failure(let error): then(outcome(of: error))
            case .success((nil, .unknownTopicOrPartition)): then(.absent(remark: nil))
            case .success((nil, let code)): then(outcome(of: ClientError(code, doing: "reading \(name)")))
            case .success((let topic?, _)): read(topic.id, then)
            }
        }
    }

    private func outcome(of error: ClientError) -> SourceSchemas {
        error.code == .broker(.topicAuthorizationFailed)
            ? .absent(remark: "schemas are not mirrored, if the source has any: \(error)") : .failed("\(error)")
    }

    private func read(_ topicID: UUID, _ then: @escaping (SourceSchemas) -> Void) {
        find(.latest, then) { [self] end in
            if let known, known.topicID == topicID, known.replay.nextOffset <= end {
                return fetch(behind: known.replay, of: topicID, upTo: end, then)
            }
            revision += 1
            find(.earliest, then) { [self] in fetch(behind: RegistryReplay(from: $0), of: topicID, upTo: end, then) }
        }
    }

    private func find(
        _ place: StartPosition, _ then: @escaping (SourceSchemas) -> Void, next: @escaping (Int64) -> Void
    ) {
        client.listOffsets([SchemasTopicSource.partition: place]) { [self] results in
            switch results[SchemasTopicSource.partition] {
            case .success(let found)? where found.offset >= 0: next(found.offset)
            case .failure(let error)?: then(outcome(of: error))
            default: then(.failed("the source does not report the offsets of _schemas"))
            }
        }
    }

    private func fetch(
        behind replay: RegistryReplay, of topicID: UUID, upTo end: Int64, _ then: @escaping (SourceSchemas) -> Void
    ) {
        known = (topicID, replay)
        guard replay.image.schemaCount <= SchemasTopicSource.maximumSchemas else {
            return then(.failed("the source has more than \(SchemasTopicSource.maximumSchemas) schemas"))
        }
        guard replay.nextOffset < end else { return then(.read(replay.image, revision: revision)) }
        client.batches(
            of: SchemasTopicSource.partition, from: replay.nextOffset, atMost: SchemasTopicSource.fetchBytes
        ) { [self] result in
            switch result {
            case .failure(let error):
                if error.code == .broker(.offsetOutOfRange) { known = nil }
                then(outcome(of: error))
            case .success(let fetched) where fetched.end <= replay.nextOffset:
                then(.failed("the leader of _schemas at the source is changing"))
            case .success(let fetched):
                workers.run(on: loop) {
                    var read = replay
                    fetched.bytes.withUnsafeBytes { read.apply($0, end: fetched.end) }
                    return read
                } then: { [self] read in
                    revision += 1
                    fetch(behind: read, of: topicID, upTo: end, then)
                }
            }
        }
    }
}

/// Sends the requests of a `RegistrySurvey` to a registry with Confluent's REST API.
final class SchemasRESTSource: SchemaSource {
    /// How often all is listed although no subject and no id is new.
    private static let listingInterval = Interval.seconds(60)

    private let url: String
    private let authorities: String?
    private let login: CredentialSource?
    private let http: Result<HTTPClient, HTTPClientError>
    private let loop: EventLoop
    private let workers: RegistryWorkers
    private var survey = RegistrySurvey()
    private var listedAt: MonotonicTime

    init(
        _ url: String, _ settings: MirrorSettings, on loop: EventLoop, _ workers: RegistryWorkers, _ pool: BlockingPool
    ) {
        (self.url, self.loop, self.workers) = (url.hasSuffix("/") ? String(url.dropLast()) : url, loop, workers)
        authorities = settings[.schemasAuthorities]
        let own = settings[.schemasLogin].map { text in
            let user = text.prefix { $0 != ":" }
            return LoginMethod.password(.plain(user: String(user), password: String(text.dropFirst(user.count + 1))))
        }
        // The brokers' password is never sent in the clear.
        let inherited = url.hasPrefix("https://") ? try? settings.links().security.login : nil
        login = (own ?? inherited).map { CredentialSource($0, on: loop, pool: pool) }
        http = Result { () throws(HTTPClientError) in try HTTPClient(on: loop) }
        listedAt = loop.now
    }

    func close() { try? http.get().close() }

    func read(isThorough: Bool, then: @escaping (SourceSchemas) -> Void) {
        var reading = survey
        reading.begin(isThorough: isThorough || loop.now - listedAt > SchemasRESTSource.listingInterval)
        guard let login else { return requestSchemas(reading, authorization: nil, then) }
        login.get { [self, reading] in
            switch $0 {
            case .success(let credentials): requestSchemas(reading, authorization: credentials.httpAuthorization, then)
            case .failure(let error): then(failure(error))
            }
        }
    }

    private func failure(_ error: any Error) -> SourceSchemas { .failed("the registry \(url): \(error)") }

    private func requestSchemas(
        _ reading: RegistrySurvey, authorization: String?, _ then: @escaping (SourceSchemas) -> Void
    ) {
        let paths = reading.paths
        guard !paths.isEmpty else {
            if reading.revision != survey.revision { listedAt = loop.now }
            survey = reading
            return then(.read(reading.image, revision: reading.revision))
        }
        let gathered = ResultCollector<Result<HTTPClientResponse, HTTPClientError>>(count: paths.count) {
            [self] responses in
            workers.run(on: loop) {
                Result {
                    var next = reading
                    try next.receive(responses.map { try $0.get() }.map { ($0.status, $0.body) })
                    return next
                }
            } then: { [self] result in
                switch result {
                case .success(let next): requestSchemas(next, authorization: authorization, then)
                case .failure(let error): then(failure(error))
                }
            }
        }
        for (place, path) in paths.enumerated() {
            var request = HTTPClientRequest(url: url + path, timeout: .seconds(30))
            (request.connectTimeout, request.authorities, request.largestBody) = (.seconds(5), authorities, 64 << 20)
            request.headers = authorization.map { [("Authorization", $0)] } ?? []
            switch http {
            case .success(let client): client.send(request) { gathered.put($0, at: place) }
            case .failure(let error): gathered.put(.failure(error), at: place)
            }
        }
    }
}
