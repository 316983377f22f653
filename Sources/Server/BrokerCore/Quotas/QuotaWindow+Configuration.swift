import MartletConfiguration
import MartletQuotas

extension QuotaWindow {
    package init(_ window: BrokerConfiguration.Quotas.Window) {
        self.init(samples: window.samples, sampleMs: window.sampleSeconds * 1_000)
    }
}
