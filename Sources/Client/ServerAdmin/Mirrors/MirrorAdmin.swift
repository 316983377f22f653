import MartletAdminCore
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletMetadata
import MartletMirroring
import MartletRuntime

/// Sends commands to the mirrors of Martlet's brokers.
public struct MirrorAdmin {
    package let client: Client

    /// Whether the brokers have mirrors. Others close the connection when they are sent a command for mirrors.
    public func areSupported(completion: @escaping (Result<Bool, ClientError>) -> Void) {
        var request = DescribeClusterRequest()
        request.asksForMirrors = true
        client.send(request) { result in
            if case .failure(let error) = result, error.code == .unsupportedVersion {
                return completion(.success(false))
            }
            completion(result.map(\.hasMirrors))
        }
    }

    /// Asks what a new mirror would do. The broker first reads the source's topics, groups and schemas, which may take minutes.
    public func dryRun(
        mirror name: String, _ settings: MirrorSettings,
        completion: @escaping (Result<MirrorStatus, ClientError>) -> Void
    ) {
        let request = MirrorCommand(.dryRun, name, settings: settings.texts)
        client.attempt(request, to: .controller, timeout: .seconds(600)) { result in
            completion(
                result.flatMap { response in
                    response.mirrors.first.map(Result.success)
                        ?? .failure(
                            ClientError(response.errorCode, response.errorMessage, doing: "a dry run of the mirror"))
                })
        }
    }

    /// Sends a command for mirrors to a broker of Martlet, and gives the mirrors that its response describes.
    public func send(
        _ command: MirrorCommand, doing what: String,
        completion: @escaping (Result<[ManageMirrorsResponse.MirrorStatus], ClientError>) -> Void
    ) {
        var mirrors: [ManageMirrorsResponse.MirrorStatus] = []
        client.change(command, subject: "the mirror", doing: what) { response in
            mirrors = response.mirrors
            return ChangeResult(response.errorCode, response.errorMessage)
        } completion: {
            completion($0.map { mirrors })
        }
    }
}
