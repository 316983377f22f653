import MartletArgumentParsing
import MartletCommandSession
import MartletMetadata
import MartletRemoteStorage
import MartletTextFormats

struct RemoteDeleteCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "delete", abstract: "Delete a store that no cluster uses any more",
            discussion: """
                Deletes all restore points and records of one store, for example after the test of a restore. It refuses \
                while a cluster that was restored from the store still needs its objects. If the command is interrupted, \
                run it again. No broker is needed.
                """,
            examples: [
                Example("delete a store", "martlet remote delete s3://backups/production --store 5f0c4be2d1a07355")
            ], seeAlso: ["martlet remote points", "martlet remote disable"])
    }

    @Flag(help: "Also if the store was written in the last 10 minutes, or within three of its intervals.")
    var force = false
    @OptionGroup var options: StoreOptions
    @OptionGroup var confirmation: ConfirmationOptions
    @OptionGroup var output: OutputOptions

    func validate() throws {
        guard options.store == nil else { return }
        throw ValidationError("name the store with --store", hint: "'martlet remote points \(options.url)' lists them.")
    }

    func run() throws {
        let session = try BucketSession(options)
        let identity = try session.chooseStore()
        try confirmation.requireConfirmation(
            warning: "Nothing can be restored from the store \(identity.id) afterwards")
        let count: Int = try session.run { StoreRemoval(of: identity, in: $0).run(isForced: force, completion: $1) }
        try Terminal.current().write(
            output.choose(
                "deleted the store \(identity.id)\n", result: "deleted",
                ["store": .string("\(identity.id)"), "objects": .integer(count)]))
    }
}
