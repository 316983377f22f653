import MartletConfiguration
import MartletServerEnvironment
import Testing

struct ControlGroupTests {
    private func defaults(_ files: [String: String], processors: Int = 64) -> [String: String] {
        ControlGroup { files[$0] }.defaults(processors: processors).mapValues(\.value)
    }

    @Test func theLowestLimitOfAGroupAndItsParentsCounts() {
        let files = [
            "/proc/self/cgroup": "0::/a/b\n", "/sys/fs/cgroup/a/b/memory.max": "max\n",
            "/sys/fs/cgroup/a/memory.max": "268435456\n",
            "/sys/fs/cgroup/a/b/cpu.max": "350000 100000\n", "/sys/fs/cgroup/cpu.max": "800000 100000\n",
        ]
        #expect(
            defaults(files) == [
                "martlet.shards": "3", "queued.max.request.bytes": "67108864", "martlet.wal.buffer.bytes": "33554432",
                "log.cleaner.dedupe.buffer.size": "33554432",
            ])
    }

    @Test(arguments: [("50000\n", ["martlet.shards": "1"]), ("-1\n", [:]), ("", [:])])
    func version1HasAFolderForEachController(quota: String, expected: [String: String]) {
        let files = [
            "/proc/self/cgroup": "5:devices:/\n4:memory:/docker/1\n3:cpu,cpuacct:/docker/1\n",
            "/sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
            "/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us": quota,
            "/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us": "100000\n",
        ]
        #expect(defaults(files) == expected)
    }

    @Test func aSetOfProcessorsIsALimitToo() {
        let files = [
            "/proc/self/status": "Name:\tmartlet\nCpus_allowed:\t00000001,0000000f\nCpus_allowed_list:\t0-3,32\n"
        ]
        #expect(defaults(files) == ["martlet.shards": "4"])
        #expect(defaults(files, processors: 5).isEmpty)
    }
}
