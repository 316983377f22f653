import KafkaMessages

typealias BrokerUsage = (broker: Int32, usage: DescribeUsageResponse)
