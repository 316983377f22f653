/// Finds the clusters that share an etcd.
public enum ClusterNames {
    private static let limit = 16

    /// - Parameters:
    ///   - root: the prefix of all clusters. Ends with `/`.
    ///   - completion: gets the first names. They are fewer, or none, if etcd does not respond, or does not let this client read them.
    public static func read(
        under root: String, _ etcd: any EtcdClient, after found: [String] = [], completion: @escaping ([String]) -> Void
    ) {
        guard found.count < limit else { return completion(found) }
        let first = found.last.flatMap { EtcdKeys.under("\(root)\($0)/").end } ?? root
        let rest = EtcdKeys(first, upTo: EtcdKeys.under(root).end)
        etcd.run(EtcdTransaction([.read(rest, limit: 1, namesOnly: true)])) { result in
            guard let key = (try? result.get())?.reads.first?.first?.key else { return completion(found) }
            read(
                under: root, etcd, after: found + [String(key.dropFirst(root.count).prefix { $0 != "/" })],
                completion: completion)
        }
    }
}
