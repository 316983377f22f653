import KafkaProtocol
import KafkaProtocolMore
import Runtime

extension Client {
    /// Whether the brokers are Martlet's. Others close the connection when they are sent a command for mirrors.
    public func hasMirrors(completion: @escaping (Result<Bool, ClientError>) -> Void) {
        var request = DescribeClusterRequest()
        request.asksForMirrors = true
        send(request) { result in
            if case .failure(let error) = result, error.code == .unsupportedVersion {
                return completion(.success(false))
            }
            completion(result.map(\.hasMirrors))
        }
    }

    /// Sends a command for mirrors to a broker of Martlet, and gives the mirrors that its answer describes.
    public func send(
        _ command: EnvelopeRequest.MirrorCommand, doing what: String,
        completion: @escaping (Result<[EnvelopeResponse.MirrorStatus], ClientError>) -> Void
    ) {
        var request = EnvelopeRequest()
        request.mirror = command
        var mirrors: [EnvelopeResponse.MirrorStatus] = []
        change(request, subject: "the mirror", doing: what) { response in
            mirrors = response.mirrors
            return ChangeAnswer(response.errorCode, response.errorMessage)
        } completion: {
            completion($0.map { mirrors })
        }
    }
}
