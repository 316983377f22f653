import MartletBrokerCore
import MartletConfiguration
import MartletTextFormats

/// The name and the colour of the cluster. The login page shows them too, so they need no login.
struct ClusterLabel {
    static let path = "/api/v1/label.json"
    private static let maximumNameLength = 60

    let json: JSON

    init(_ view: ClusterView) {
        let settings = view.liveSettings
        let name = String(settings[.clusterName].prefix(Self.maximumNameLength))
        json = JSON(members: ["name": .string(name), "color": .string(settings[.clusterColor])])
    }
}
