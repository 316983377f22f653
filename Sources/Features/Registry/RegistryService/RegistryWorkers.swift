import MartletRuntime
import MartletSchemaCore
import MartletSchemaRegistry

/// The threads on which schemas are parsed and compared, so that no shard and no disk waits for that.
package struct RegistryWorkers: Sendable {
    let parser = SchemaParser()
    private let requests: BlockingPool
    /// Separate from `requests`, so that producers do not wait behind clients that send large schemas.
    private let validation: BlockingPool

    init() throws(SystemError) {
        requests = try BlockingPool(name: "registry", threads: 2)
        validation = try BlockingPool(name: "schemas", threads: 1)
    }

    func decide(
        _ operation: RegistryOperation, over image: RegistryImage, on loop: EventLoop,
        charge: @escaping RegistryServer.Charge = { _ in }, completion: @escaping (RegistryDecision) -> Void
    ) {
        run(
            on: loop, job: { [parser] in operation.decide(over: image, parser) }, charge: charge, completion: completion
        )
    }

    /// Runs a job of a user, and tells `charge` its time. That is elapsed time, since another process parses Protobuf.
    package func run<Value: Sendable>(
        on loop: EventLoop, job: @escaping @Sendable () -> Value, charge: @escaping RegistryServer.Charge,
        completion: @escaping (Value) -> Void
    ) {
        let timedJob = { @Sendable () -> (value: Value, time: Interval) in
            let start = MonotonicTime.current()
            let value = job()
            return (value, MonotonicTime.current() - start)
        }
        run(on: loop, timedJob) { outcome in
            charge(outcome.time)
            completion(outcome.value)
        }
    }

    /// For other work on whole images.
    package func run<Value: Sendable>(
        on loop: EventLoop, _ job: @escaping @Sendable () -> Value, completion: @escaping (Value) -> Void
    ) {
        loop.run(on: requests, job: job, completion: completion)
    }

    func parse(
        _ version: SchemaVersion, of image: RegistryImage, on loop: EventLoop,
        completion: @escaping (Result<any ParsedSchema, SchemaError>) -> Void
    ) {
        loop.run(
            on: validation,
            job: { [parser] in Result { () throws(SchemaError) in try parser.parse(version, of: image) } },
            completion: completion)
    }
}
