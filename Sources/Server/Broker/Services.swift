import BrokerCore
import ConsoleService
import ControlPlane
import GroupService
import MirrorService
import RegistryService
import TransactionService

/// The services of a broker. Each comes after those that it uses: transactions store offsets in groups, and mirrors write to groups and
/// to the registry. They are stopped in the reverse order.
let brokerServices: [any ShardService.Type] = [
    ControlApis.self,
    GroupManager.self,
    TransactionManager.self,
    SchemaManager.self,
    MirrorManager.self,
    UsageMonitor.self, ConsoleManager.self,
]
