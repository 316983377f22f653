import HTTPServer
import KafkaClientCore
import KafkaProtocol
import RegistryProtocol
import SchemaClient
import SchemaRegistry
import TextFormats

/// An error of the HTTP API (RFC 9457).
struct Problem: Error {
    private static let titles: [UInt16: String] = [
        400: "Bad Request", 401: "Unauthorized", 403: "Forbidden", 404: "Not Found", 405: "Method Not Allowed",
        409: "Conflict",
        410: "Gone", 413: "Content Too Large", 415: "Unsupported Media Type", 429: "Too Many Requests",
        501: "Not Implemented",
        503: "Service Unavailable",
    ]

    let status: HTTPStatus
    let detail: String
    var code: ErrorCode?
    /// The outcome of each record of a produce.
    var records: JSON?

    init(_ status: HTTPStatus, _ detail: String, code: ErrorCode? = nil) {
        (self.status, self.detail, self.code) = (status, detail, code)
    }

    init(_ error: any Error) {
        switch error {
        case let problem as Problem: self = problem
        case let error as ClientError:
            self.init(error.status, error.message + (error.isInDoubt ? "; it may have taken effect" : ""))
            if case .broker(let code) = error.code { self.code = code }
        case let failure as SchemaFailure:
            let number = failure.code?.rawValue ?? 404
            let status = HTTPStatus(rawValue: UInt16(number < 1_000 ? number : number / 100))
            let other: HTTPStatus = status.rawValue < 500 ? .badRequest : .serviceUnavailable
            // Further lines are advice for the command line.
            self.init(
                [.forbidden, .notFound].contains(status) ? status : other,
                String(failure.description.prefix { $0 != "\n" }))
        default: self.init(.internalServerError, "\(error)")
        }
    }

    var json: JSON {
        JSON(members: [
            "type": .string("about:blank"), "title": .string(Self.titles[status.rawValue] ?? "Internal Server Error"),
            "status": .integer(status.rawValue), "detail": .string(detail), "code": code.map { .string("\($0)") },
            "records": records,
        ])
    }

    var response: HTTPResponse {
        var response = HTTPResponse(protected: .bytes(json.line), type: "application/problem+json", status)
        // With Basic a browser would open a dialog, and then send the password with the requests of any site.
        if status == .unauthorized { response.headers.add("WWW-Authenticate", "Bearer realm=\"Martlet\"") }
        if status == .tooManyRequests || status == .serviceUnavailable { response.headers.add("Retry-After", "1") }
        return response
    }
}

extension ClientError {
    fileprivate var status: HTTPStatus {
        switch code {
        case .broker(let error): error.status
        case .recordTooLarge: .contentTooLarge
        case .unsupportedVersion: .badRequest
        case .logTruncated: .gone
        case .malformedResponse, .invalidState, .partitionsLost: .internalServerError
        case .disconnected, .refused, .timedOut, .leaderUnavailable, .closed, .abandoned: .serviceUnavailable
        }
    }
}

extension ErrorCode {
    fileprivate var status: HTTPStatus {
        switch self {
        case .topicAuthorizationFailed, .groupAuthorizationFailed, .clusterAuthorizationFailed,
            .transactionalIdAuthorizationFailed:
            .forbidden
        case .unknownTopicOrPartition, .groupIdNotFound, .transactionalIdNotFound, .resourceNotFound: .notFound
        case .topicAlreadyExists, .nonEmptyGroup, .unknownMemberId, .securityDisabled, .policyViolation,
            .reassignmentInProgress:
            .conflict
        case .unknownTopicId: .gone
        case .messageTooLarge, .recordListTooLarge: .contentTooLarge
        case .throttlingQuotaExceeded: .tooManyRequests
        case .unknownServerError, .corruptMessage: .internalServerError
        default: isRetriable ? .serviceUnavailable : .badRequest
        }
    }
}
