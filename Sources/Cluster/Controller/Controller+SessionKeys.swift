import MartletBytes
import MartletClocks
import MartletCollections
import MartletMetadata

extension Controller {
    /// A broker that restarts more often ends the sessions that it has opened earliest.
    static let maximumSessionKeysPerBroker = 32

    /// Stores the key of a broker that has started. The keys of its earlier runs stay until their sessions have expired.
    public func store(sessionKey new: SessionKey, now: WallTime) -> ControllerResult<Void> {
        var keys = image.accounts.sessionKeys
        guard image.formatLevel.hasSessionKeys, !keys.contains(where: { $0.publicKey == new.publicKey }) else {
            return ControllerResult(reply: ())
        }
        for (index, key) in keys.enumerated() where key.replacedMs == nil {
            if key.broker == new.broker || image.brokers[key.broker] == nil { keys[index].replacedMs = now.timestamp }
        }
        let oldestMs = now.timestamp - ConsoleSession.longestLifetimeMs - Logouts.clockMarginMs
        keys.removeAll { $0.replacedMs ?? .max < oldestMs }
        let isFull = keys.count { $0.broker == new.broker } >= Self.maximumSessionKeysPerBroker
        if isFull, let oldest = keys.firstIndex(where: { $0.broker == new.broker }) { keys.remove(at: oldest) }
        keys.append(new)
        return ControllerResult(records: [.account(.sessionKeys(keys))], reply: ())
    }
}
