import MartletEtcdGateway
import MartletEtcdStore
import MartletTextFormats

extension EtcdGateway {
    /// Has one member serve a linearizable read, which needs a majority.
    ///
    /// - Parameter completion: gets the id of the etcd cluster to which the member belongs.
    func probe(clientURL: String, key: String, completion: @escaping (Result<String?, EtcdError>) -> Void) {
        let range = JSON(members: ["key": .string(Base64.encode(key.utf8))])
        post(range, to: "/v3/kv/range", at: clientURL) { result in
            completion(result.map { $0["header"]?["cluster_id"]?.stringValue })
        }
    }
}
