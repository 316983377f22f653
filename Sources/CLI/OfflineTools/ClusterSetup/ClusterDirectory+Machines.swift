import MartletFiles
import MartletRuntime
import MartletTextFormats

/// These change only the directory. The cluster follows when the folders are installed.
extension ClusterDirectory {
    /// Gives a further broker a folder, with the settings of the first one. It does nothing new if the host has one.
    package func addMachine(host: String) throws {
        if inventory.machine(host: host) == nil {
            try MachineHost.check(host, besides: hosts)
            inventory.lastNodeID += 1
            let machine = ClusterInventory.Machine(nodeID: inventory.lastNodeID, host: host)
            var settings = try settings(of: hosts[0])
            settings.set("broker.rack", to: nil)
            try write(settings, adaptedTo: machine)
            inventory.machines.append(machine)
        }
        try save()
    }

    /// Gives another host a machine's node id, settings and member of etcd. It does nothing new if that has happened.
    package func replaceMachine(host old: String, by new: String) throws {
        guard old != new else { throw SetupError("a machine that keeps its name only needs 'martlet machine install'") }
        if let index = hosts.firstIndex(of: old) {
            try MachineHost.check(new, besides: hosts.filter { $0 != old })
            if etcdHosts.contains(old) { inventory.replacedEtcdHosts.append(old) }
            inventory.machines[index].host = new
            inventory.machines[index].generation += 1
            try write(settings(of: old), adaptedTo: inventory.machines[index])
            // Members that form an etcd must all have been given the same list of members.
            if inventory.isEtcdNew, etcdHosts.contains(new), (try? runningEtcdToken()) != inventory.etcdToken {
                inventory.renewEtcdToken()
            }
        } else if !hosts.contains(new) {
            throw unknownMachine(old)
        }
        try save()
        try removeFolder(of: old)
    }

    package func removeMachine(host: String) throws {
        guard hosts.contains(host) || hasFolder(of: host) else { throw unknownMachine(host) }
        if let machine = inventory.machine(host: host), ClusterInventory.etcdNodeIDs.contains(machine.nodeID) {
            throw SetupError("the cluster needs its first three machines: use 'martlet machine replace' for \(host)")
        }
        inventory.machines.removeAll { $0.host == host }
        try save()
        try removeFolder(of: host)
    }

    private func write(_ template: SettingsText, adaptedTo machine: ClusterInventory.Machine) throws {
        var settings = template
        settings.set("node.id", to: "\(machine.nodeID)")
        let listeners = try settings.values()["advertised.listeners", default: machine.listeners.advertised]
        let moved = try listeners.split(separator: ",").map { try move(listener: String($0).trimmed, to: machine.host) }
        settings.set("advertised.listeners", to: moved.joined(separator: ","))
        try write(settings, of: machine.host)
    }

    /// - Parameter listener: `NAME://HOST:PORT`.
    private func move(listener: String, to host: String) throws -> String {
        let parts = listener.split(separator: ":")
        guard let name = parts.first, let port = parts.last.flatMap({ UInt16($0) }) else {
            throw SetupError("'\(listener)' in advertised.listeners is not NAME://HOST:PORT")
        }
        return "\(name)://\(HostPort(host: host, port: port))"
    }

    private func hasFolder(of host: String) -> Bool {
        (try? ClusterInventory(in: files.subfolder(host)))?.ownHost == host
    }

    private func removeFolder(of host: String) throws {
        if hasFolder(of: host) { try RealFileSystem().removeDirectory(files[host]) }
    }

    private func unknownMachine(_ host: String) -> SetupError {
        SetupError("\(host) is no machine of this cluster, which has \(hosts.joined(separator: " "))")
    }
}
